package cli

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// jobArguments returns the arguments that describe the command's job: the job file, the job's flags and
// their environment variables, --var, --set, and the flags named in more. It leaves out --state, which
// stateLocation.flags has. p is the decoded job.
//
// The result is safe to print and store. A URL loses its password, which the driver can also take from
// its environment. Any other value that may be secret becomes a reference to a shell variable, such as
// "${CLINKCTL_FROM_COMMAND:?}", which stops the command if it is unset.
func (a *app) jobArguments(cmd *cobra.Command, p plan.Plan, more ...string) *advice.Job {
	return a.argumentsWith(cmd.Flags().Args(), cmd, p, more...)
}

// argumentsWith is jobArguments with args in place of the command's positional arguments.
func (a *app) argumentsWith(args []string, cmd *cobra.Command, p plan.Plan, more ...string) *advice.Job {
	given := &advice.Job{}
	given.Dir, _ = getwd() // decoding the job has needed it too
	add := func(setting string, words shell.Words) {
		given.Arguments = append(given.Arguments, advice.Argument{Setting: setting, Words: words})
	}

	for _, file := range args {
		switch {
		case file == shorthandFile:
			given.Shorthand = a.shorthand.command()
			given.Arguments = append(given.Arguments, a.shorthand.arguments()...)
		case strings.HasPrefix(file, "-"):
			add("", shell.Format("%s", "./"+file))
		default:
			add("", shell.Words{publicWord("to", file, p)})
		}
	}

	names := []string{config.VarFlag, "set"}
	paths := map[string]string{}
	for _, o := range config.JobOptions() {
		f := cmd.Flags().Lookup(o.Name())
		isJobFlag := f != nil && config.IsOptionFlag(f) // status has a --check of its own
		if isJobFlag && o != config.StateOption() && o.Path != config.DefaultsKey {
			names = append(names, o.Name())
			paths[o.Name()] = o.Path
		}
	}

	for _, name := range append(names, more...) {
		f := cmd.Flags().Lookup(name)
		for _, value := range config.GivenValues(f, a.wiring.Getenv) {
			// The URL of a webhook is left out, because the job is the same without it.
			if name == "set" && alertSetting.MatchString(value) || a.shorthand.includes(name, value) {
				continue
			}

			setting := cmp.Or(paths[name], name)
			if name == "set" {
				setting, _, _ = strings.Cut(value, "=")
			}
			add(setting, flagWords(f, value, p))
		}
	}
	return given
}

// flagWords returns a flag with its value, without secrets.
func flagWords(f *pflag.Flag, value string, p plan.Plan) shell.Words {
	flag, word := "--"+f.Name, publicWord(f.Name, value, p)
	switch {
	case f.NoOptDefVal == value && value != "":
		return shell.Words{shell.Literal(flag)}
	case f.NoOptDefVal != "" || strings.HasPrefix(value, "-"):
		return shell.Words{{Value: flag + "=" + word.Value, Typed: flag + "=" + word.Typed}}
	}
	return shell.Words{shell.Literal(flag), word}
}

// flagsExcept returns the names of the flags that jobArguments does not render by itself.
func flagsExcept(flags *pflag.FlagSet, except ...string) []string {
	for _, o := range config.JobOptions() {
		except = append(except, o.Name())
	}
	except = append(except, config.VarFlag, "set")
	return slices.DeleteFunc(flagNames(flags), func(name string) bool { return slices.Contains(except, name) })
}

var (
	secretReference = regexp.MustCompile(`^(env|file):`)
	dateValue       = regexp.MustCompile(`^\d{4}-\d\d(-\d\d([T ]\d\d[\d:.+Z-]*)?)?$`)
	// secretSetting matches an argument of --set that holds a command, or variables in a mapping.
	secretSetting = regexp.MustCompile(`(?is)^(source\.command[.=]|source=.*command|vars=)`)
	// alertSetting matches an argument of --set that holds the URL of a webhook.
	alertSetting = regexp.MustCompile(`(?is)^notify[.=].*/`)
	notInName    = regexp.MustCompile(`\W`)
)

// publicWord returns a flag's value as a shell word without secrets.
func publicWord(flag, value string, p plan.Plan) shell.Word {
	prefix := ""
	variable := config.Option{Flag: flag}.Env()
	secret := false
	switch flag {
	case "from-command":
		secret = true
	case "temporal-api-key":
		secret = !secretReference.MatchString(value)
	case config.VarFlag, "set":
		secret = flag == "set" && secretSetting.MatchString(value)
		prefix, value, _ = strings.Cut(value, "=")
		name, isVariable := strings.CutPrefix(strings.ToLower(prefix), "vars.")
		if isVariable || flag == config.VarFlag {
			// The identity has a variable in clear only if it is part of a path, a table name or a column.
			isInIdentity := p.Identity != nil && p.Identity.Variables[name] == value
			secret = !dateValue.MatchString(value) && !isInIdentity
		}
		prefix += "="
		variable = "CLINKCTL_VAR_" + strings.ToUpper(notInName.ReplaceAllString(name, "_"))
	}

	if !secret && hasPassword(value) {
		value = withoutPassword(value)
		secret = value == "" || hasPassword(value)
	}

	if !secret {
		return shell.Literal(prefix + value)
	}

	reference := "${" + variable + ":?}"
	word := shell.Word{Value: prefix + reference, Typed: `"` + reference + `"`}
	if prefix != "" {
		word.Typed = shell.Quote(prefix) + word.Typed
	}
	return word
}

var (
	plainURL          = regexp.MustCompile(`^[a-z][a-z0-9+.-]*://\S*$`)
	userPassword      = regexp.MustCompile(`^([^/]*//[^:/?]*):[^/?]*@`)
	anyUserPassword   = regexp.MustCompile(`(?s)://.*:.*@`)
	passwordParameter = regexp.MustCompile(`(?i)([?&])(ssl)?password=[^&]*&?`)
	escapedParameter  = regexp.MustCompile(`[?&][^=&]*%[^=&]*=`) // its name may spell "password"
)

// hasPassword reports whether text may contain a URL or connection string with a secret.
func hasPassword(text string) bool {
	hasEscapedParameter := strings.Contains(text, "://") && escapedParameter.MatchString(text)
	return redact.Passwords(text) != text || anyUserPassword.MatchString(text) || hasEscapedParameter
}

// withoutPassword removes the passwords of a URL. It returns "" for any other text.
func withoutPassword(url string) string {
	if !plainURL.MatchString(url) {
		return ""
	}

	url = userPassword.ReplaceAllString(url, "$1@")
	if _, rest, _ := strings.Cut(url, "://"); strings.Count(rest, "@") > 1 { // the password may continue
		return ""
	}

	for passwordParameter.MatchString(url) {
		url = passwordParameter.ReplaceAllString(url, "$1")
	}
	return strings.TrimRight(strings.Replace(url, "://@", "://", 1), "?&")
}
