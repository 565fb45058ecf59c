package config

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/internal/message"
)

// Option is a setting with its job file path, flag and environment variable.
type Option struct {
	Path string // path in the job file, "" if none; 0 stands for any list element
	Flag string // "" derives it from the path; FileOnly means no flag
	Help string
}

// CommandOption returns an option that belongs to a command and cannot appear in a job file.
func CommandOption(flag, help string) Option { return Option{Flag: flag, Help: help} }

// FileOnly marks settings without a flag or variable. They can still be given with --set.
const FileOnly = "-"

// Name is the flag's name.
func (o Option) Name() string {
	if o.Flag != "" {
		return o.Flag
	}
	return strings.NewReplacer(".", "-", "_", "-").Replace(o.Path)
}

// Env is the variable's name.
func (o Option) Env() string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(o.Name(), "-", "_"))
}

// envPrefix starts the name of every environment variable.
const envPrefix = "CLINKCTL_"

// UnknownVariables warns about CLINKCTL_ variables that match no option. CLINKCTL_TEST_ is
// reserved for tests, and CLINKCTL_VAR_ is set for source commands.
func UnknownVariables(environ []string, options []Option) (warnings []message.Message) {
	var known []string
	for _, o := range options {
		known = append(known, strings.TrimPrefix(o.Env(), envPrefix))
	}
	for _, v := range environ {
		name, _, _ := strings.Cut(v, "=")
		rest, ok := strings.CutPrefix(name, envPrefix)
		if !ok || strings.HasPrefix(rest, "TEST_") || strings.HasPrefix(rest, "VAR_") || slices.Contains(known, rest) {
			continue
		}
		warnings = append(warnings, message.Warnf("setting", "ignoring unknown environment variable %s", name))
	}
	return warnings
}

var inList = regexp.MustCompile(`\.\d+\.`)

// listed reports whether the option is inside a list element, which viper cannot merge.
func (o Option) listed() bool { return inList.MatchString(o.Path) }

// key is the setting's key for viper.
func (o Option) key() string {
	switch {
	case o.Path == "":
		return "--" + o.Flag
	case o.listed():
		return o.Path
	}
	return strings.ReplaceAll(o.Path, ".", delimiter)
}

// NoHeaderFlag is the negation of its setting, source.csv.header.
const NoHeaderFlag = "no-header"

// booleanFlags are the flags of boolean job keys. They take a value only after =.
var booleanFlags = []string{"accept-row-security", "temporal-tls", "create-table", "create-slot", "delete-missing", "mirror", "queue", NoHeaderFlag, "trailing-delimiter", "mixed-line-ends"}

// AddFlags registers options as string flags. Their values are validated along with the job
// file.
func AddFlags(flags *pflag.FlagSet, options ...Option) {
	for _, o := range options {
		flags.Var(&onceValue{repeats: slices.Contains(listFlags, o.Path)}, o.Name(), o.Help)
		f := flags.Lookup(o.Name())
		f.Hidden = o.Path == DefaultsKey
		if slices.Contains(booleanFlags, o.Name()) {
			f.Value = &onceValue{kind: "bool"}
			f.NoOptDefVal = "true"
			f.DefValue = ""
		}
	}
}

// ErrRepeated is the error of a flag that takes one value and was given twice.
var ErrRepeated = errors.New("the flag can be given only once")

// onceValue is a string flag that rejects repetition, which would silently drop a value.
type onceValue struct {
	text  string
	given bool
	kind  string // type name shown in help

	repeats bool  // the setting takes a list, so repetition is allowed
	all     []any // every value given
}

// String implements pflag.Value.
func (o *onceValue) String() string { return o.text }

// Type implements pflag.Value.
func (o *onceValue) Type() string { return cmp.Or(o.kind, "string") }

// Set implements pflag.Value.
func (o *onceValue) Set(text string) error {
	o.all = append(o.all, text)
	if o.given && !o.repeats {
		return ErrRepeated
	}
	o.text, o.given = text, true
	return nil
}

// IsOptionFlag reports whether f was registered by AddFlags.
func IsOptionFlag(f *pflag.Flag) bool {
	_, ok := f.Value.(*onceValue)
	return ok
}

// GivenValues returns the values of a flag on the command line or, for an option, in the environment.
// f may be nil.
func GivenValues(f *pflag.Flag, getenv func(string) string) (values []string) {
	if f == nil {
		return nil
	}
	switch v := f.Value.(type) {
	case *onceValue:
		for _, value := range v.all {
			values = append(values, value.(string))
		}
		if value := getenv(Option{Flag: f.Name}.Env()); !f.Changed && value != "" {
			values = []string{value}
		}
	case pflag.SliceValue:
		values = v.GetSlice()
	default:
		if f.Changed {
			values = []string{v.String()}
		}
	}
	return values
}

// listFlags are the settings whose flags can be repeated.
var listFlags = []string{"source.path", "source.csv.null", "source.types", "source.tables", "source.exclude_tables", "checks"}

// additiveFlags are the settings whose flags add to the list in the job file.
var additiveFlags = []string{"source.types", "checks"}
