// Package config merges flags, environment variables and job files into settings, and describes
// those settings for the help and the JSON Schema.
package config

import (
	"bytes"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/spf13/viper"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// delimiter separates the elements of viper keys. User-defined names may contain dots.
const delimiter = "::"

// Settings merges flags, environment variables and the job file, in that order of precedence.
type Settings struct {
	Values map[string]any
	places map[string]job.Place // where each setting was given, by path
	file   string               // base name of the job file, or ""
	viper  *viper.Viper

	overrides []override
}

// Load reads the job file name, or none if it is "", and applies the variables and flags of
// options. It needs env.Getenv, and for a SQL file the rest of env.
func Load(name string, flags *pflag.FlagSet, options []Option, env job.Env) (*Settings, error) {
	s := &Settings{viper: viper.NewWithOptions(viper.KeyDelimiter(delimiter)), places: map[string]job.Place{}}
	var err error
	if isSQLFile(name) {
		err = s.readSQLFile(name, env)
	} else if name != "" {
		err = s.readFile(name)
	}
	if err != nil {
		return nil, err
	}
	for _, o := range options {
		if err := s.bind(o, flags, env.Getenv(o.Env())); err != nil {
			return nil, err
		}
	}
	s.Values = nullKeys(s.viper.AllSettings()).(map[string]any)
	for _, o := range options {
		if o.Path == "" {
			delete(s.Values, o.key())
		} else if v, ok := s.Values[o.key()]; ok && o.listed() {
			delete(s.Values, o.key())
			_ = s.Set(o.Path, v) // fails if the file has no list here, which the decoder reports
		}
	}
	if err := s.readVars(flags); err != nil {
		return s, err
	}
	err = s.readSets(flags)
	if err == nil && isSQLFile(name) && ValueAt(s.Values, "source.tables") != nil {
		err = UsageErrorf("a SQL job file exports one query, so it cannot be used with --from-tables; use flags alone, or a YAML job file")
	}
	return s, err
}

// VarFlag defines template variables, like vars in a job file.
const VarFlag = "var"

// readVars applies --var on top of the job file. Values are always strings.
func (s *Settings) readVars(flags *pflag.FlagSet) error {
	if flags.Lookup(VarFlag) == nil {
		return nil
	}
	vars := flags.Lookup(VarFlag).Value.(pflag.SliceValue).GetSlice() // GetStringArray turns CRLF into LF
	given := map[string]bool{}
	for _, text := range vars {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return UsageErrorf("--var %s: expected name=value", text)
		}
		if given[name] {
			return UsageErrorf("--var %s: %s is given twice", text, name)
		}
		given[name] = true
		if s.Values == nil {
			s.Values = map[string]any{}
		}
		if _, err := put(s.Values, []string{"vars", name}, value); err != nil {
			return UsageErrorf("--var %s: vars: %w", text, err)
		}
		s.places["vars."+name] = job.Place{Name: "--var " + name, Text: value}
	}
	return nil
}

func (s *Settings) readFile(name string) error {
	data, err := readAtMost(name, maxJobBytes+1)
	if err != nil && location.NotPath(name) {
		return UsageErrorf("a job file must be local, not a URL")
	}
	if err != nil {
		advice := "create one with clinkctl init"
		if _, other := os.Stat(name + ".yaml"); other == nil {
			advice = "did you mean " + name + ".yaml?"
		}
		return UsageErrorf("read job file: %w; %s", err, advice)
	}
	s.file = filepath.Base(name)
	if s.places, err = yamlPositions(name, data); err != nil {
		return err
	}
	s.viper.SetConfigType("yaml")
	if err := s.viper.ReadConfig(bytes.NewReader(data)); err != nil {
		return UsageErrorf("%s: %w", name, err)
	}
	return nil
}

func readAtMost(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit))
}

// bind applies an option's flag, or else its environment value, on top of the job file.
func (s *Settings) bind(o Option, flags *pflag.FlagSet, fromEnv string) error {
	f := flags.Lookup(o.Name())
	if o.Flag == NoHeaderFlag {
		return s.bindNegated(o, f, fromEnv)
	}
	if f == nil || !f.Changed {
		if fromEnv != "" {
			s.place(o, o.Env())
			s.viper.Set(o.key(), fromEnv)
		}
		return nil
	}
	s.place(o, "--"+o.Name())
	if v, ok := f.Value.(*onceValue); ok && slices.Contains(additiveFlags, o.Path) {
		all, isList := s.viper.Get(o.key()).([]any)
		if one := s.viper.Get(o.key()); one != nil && !isList {
			all = []any{one}
		}
		s.viper.Set(o.key(), append(all, v.all...))
		return nil
	}
	if v, ok := f.Value.(*onceValue); ok && len(v.all) > 1 {
		s.viper.Set(o.key(), v.all)
		return nil
	}
	return s.viper.BindPFlag(o.key(), f)
}

// bindNegated is bind for a flag that turns its setting off.
func (s *Settings) bindNegated(o Option, f *pflag.Flag, text string) error {
	name := o.Env()
	if f != nil && f.Changed {
		name, text = "--"+o.Name(), f.Value.String()
	} else if text == "" {
		return nil
	}
	off, err := decode.Bool(text)
	if err != nil {
		return UsageErrorf("%s: %w", name, err)
	}
	s.place(o, name)
	s.viper.Set(o.key(), !off)
	return nil
}

// place records where a job setting was given.
func (s *Settings) place(o Option, name string) {
	if o.Path != "" {
		s.clearPlaces(o.Path)
		s.places[o.Path] = job.Place{Name: name}
	}
}

// nullKeys restores the option named null, whose key YAML decodes as "".
func nullKeys(v any) any {
	switch v := v.(type) {
	case map[string]any:
		if null, ok := v[""]; ok {
			delete(v, "")
			if v["null"] == nil { // --null takes precedence
				v["null"] = null
			}
		}
		for _, x := range v {
			nullKeys(x)
		}
	case []any:
		for _, x := range v {
			nullKeys(x)
		}
	}
	return v
}

// clearPlaces drops the recorded positions below a path.
func (s *Settings) clearPlaces(path string) {
	maps.DeleteFunc(s.places, func(p string, _ job.Place) bool { return strings.HasPrefix(p, path+".") })
}

// where returns the position of a setting or of its closest parent. Without a job file, a
// missing setting is attributed to its flag.
func (s *Settings) where(path string) job.Place {
	exact := path
	if _, given := s.places[path]; !given && s.file == "" {
		options := JobOptions()
		if i := slices.IndexFunc(options, func(o Option) bool { return o.Path == path }); i >= 0 {
			return job.Place{Name: "--" + options[i].Name()}
		}
	}
	for {
		if place, ok := s.places[path]; ok {
			if path != exact {
				place.Text = "" // the text is the parent's
			}
			return place
		}
		i := strings.LastIndexByte(path, '.')
		if i < 0 {
			return s.places[""]
		}
		path = path[:i]
	}
}

// Attribute makes errors in the setting at path cite name as its origin.
func (s *Settings) Attribute(path, name string) { s.places[path] = job.Place{Name: name} }

// Decode validates the settings as a job. It fills in env.File.
func (s *Settings) Decode(env job.Env) (*job.Job, error) {
	env.File = s.file
	return job.Decode(s.Values, s.where, env)
}
