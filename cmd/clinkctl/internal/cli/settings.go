package cli

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/clinkctl/clinkctl/internal/location"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// delimiter separates the elements of viper keys. User-defined names may contain dots.
const delimiter = "::"

// settings merges flags, environment variables and the job file, in that order of precedence.
type settings struct {
	values map[string]any
	places map[string]job.Place // where each setting was given, by path
	file   string               // base name of the job file, or ""
	viper  *viper.Viper
}

// readSettings loads the settings. name is the job file, or "" for none.
func (a *app) readSettings(name string, flags *pflag.FlagSet, options []option) (*settings, error) {
	s := &settings{viper: viper.NewWithOptions(viper.KeyDelimiter(delimiter)), places: map[string]job.Place{}}
	var err error
	if isSQLFile(name) {
		err = a.readSQLFile(s, name)
	} else if name != "" {
		err = s.readFile(name)
	}
	if err != nil {
		return nil, err
	}
	for _, o := range options {
		if err := s.bind(o, flags, a.wiring.Getenv(o.env())); err != nil {
			return nil, err
		}
	}
	s.values = nullKeys(s.viper.AllSettings()).(map[string]any)
	for _, o := range options {
		if o.path == "" {
			delete(s.values, o.key())
		} else if v, ok := s.values[o.key()]; ok && o.listed() {
			delete(s.values, o.key())
			_ = s.set(o.path, v) // fails if the file has no list here, which the decoder reports
		}
	}
	if err := s.readVars(flags); err != nil {
		return s, err
	}
	return s, s.readSets(flags)
}

// varFlag defines template variables, like vars in a job file.
const varFlag = "var"

// readVars applies --var on top of the job file. Values are always strings.
func (s *settings) readVars(flags *pflag.FlagSet) error {
	if flags.Lookup(varFlag) == nil {
		return nil
	}
	vars := flags.Lookup(varFlag).Value.(pflag.SliceValue).GetSlice() // GetStringArray turns CRLF into LF
	given := map[string]bool{}
	for _, text := range vars {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return usageErrorf("--var %s: expected name=value", text)
		}
		if given[name] {
			return usageErrorf("--var %s: %s is given twice", text, name)
		}
		given[name] = true
		if s.values == nil {
			s.values = map[string]any{}
		}
		if _, err := put(s.values, []string{"vars", name}, value); err != nil {
			return usageErrorf("--var %s: vars: %w", text, err)
		}
		s.places["vars."+name] = job.Place{Name: "--var " + name, Text: value}
	}
	return nil
}

func (s *settings) readFile(name string) error {
	data, err := readAtMost(name, maxJobBytes+1)
	if err != nil && location.NotPath(name) {
		return usageErrorf("a job file must be local, not a URL")
	}
	if err != nil {
		advice := "create one with clinkctl init"
		if _, other := os.Stat(name + ".yaml"); other == nil {
			advice = "did you mean " + name + ".yaml?"
		}
		return usageErrorf("read job file: %w; %s", err, advice)
	}
	s.file = filepath.Base(name)
	if s.places, err = yamlPositions(name, data); err != nil {
		return err
	}
	s.viper.SetConfigType("yaml")
	if err := s.viper.ReadConfig(bytes.NewReader(data)); err != nil {
		return usageErrorf("%s: %w", name, err)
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
func (s *settings) bind(o option, flags *pflag.FlagSet, fromEnv string) error {
	f := flags.Lookup(o.name())
	if f == nil || !f.Changed {
		if fromEnv != "" {
			s.place(o, o.env())
			s.viper.Set(o.key(), fromEnv)
		}
		return nil
	}
	s.place(o, "--"+o.name())
	if v, ok := f.Value.(*onceValue); ok && len(v.all) > 1 {
		s.viper.Set(o.key(), v.all)
		return nil
	}
	return s.viper.BindPFlag(o.key(), f)
}

// place records where a job setting was given.
func (s *settings) place(o option, name string) {
	if o.path != "" {
		s.clearPlaces(o.path)
		s.places[o.path] = job.Place{Name: name}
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

// readSets applies --set, which has the highest precedence.
func (s *settings) readSets(flags *pflag.FlagSet) error {
	if flags.Lookup("set") == nil {
		return nil
	}
	sets, err := flags.GetStringArray("set")
	if err != nil {
		return err
	}
	given := map[string]bool{}
	for _, set := range sets {
		path, text, ok := strings.Cut(set, "=")
		if !ok || path == "" {
			return usageErrorf("--set %s: expected key.path=value", set)
		}
		if given[strings.ToLower(path)] {
			return usageErrorf("--set %s: the setting is given twice", path)
		}
		given[strings.ToLower(path)] = true
		value, node, err := parseSetValue(text, strings.Count(path, ".")+1)
		if err != nil {
			return usageErrorf("--set %.80s: %w", path, err)
		}
		if err := s.set(path, value); err != nil {
			return usageErrorf("--set %s: %w", path, err)
		}
		s.placeSet(path, text, node)
	}
	return nil
}

// placeSet attributes a setting and everything below it to --set.
func (s *settings) placeSet(path, text string, node *yaml.Node) {
	at, place := strings.ToLower(path), job.Place{Name: "--set " + path}
	s.clearPlaces(at)
	l := &positionReader{places: map[string]job.Place{}}
	if node != nil {
		l.walk(at, node)
	} else {
		place.Text = text
	}
	s.places[at] = place
	for p, inner := range l.places {
		s.places[p] = job.Place{Name: place.Name, Text: inner.Text}
	}
}

// clearPlaces drops the recorded positions below a path.
func (s *settings) clearPlaces(path string) {
	maps.DeleteFunc(s.places, func(p string, _ job.Place) bool { return strings.HasPrefix(p, path+".") })
}

// parseSetValue parses text as YAML if all of it is a plain or quoted scalar or a flow collection, and
// returns the node of a collection too. Anything else, including | and #, is a literal string.
// depth is the number of elements in the setting's path.
func parseSetValue(text string, depth int) (any, *yaml.Node, error) {
	if depth > maxJobDepth {
		return nil, nil, errTooDeep
	}
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(text), &doc); err != nil || len(doc.Content) == 0 {
		return text, nil, nil
	}
	n, quoted := doc.Content[0], yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle
	collection := n.Kind != yaml.ScalarNode && n.Style&yaml.FlowStyle != 0
	if !collection && (n.Kind != yaml.ScalarNode || n.Style&quoted == 0 && (n.Style != 0 || n.Value != text)) {
		return text, nil, nil
	}
	if _, err := new(yamlSize).add(n, depth); err != nil {
		return nil, nil, err
	}
	var v any
	if err := n.Decode(&v); err != nil || v == nil {
		return text, nil, nil
	}
	if collection {
		return v, n, nil
	}
	return v, nil, nil
}

// set stores a value at a dotted path. An index just past the end of a list appends.
func (s *settings) set(path string, value any) error {
	if s.values == nil {
		s.values = map[string]any{}
	}
	_, err := put(s.values, strings.Split(strings.ToLower(path), "."), value)
	return err
}

// put returns tree with value stored at path.
func put(tree any, path []string, value any) (any, error) {
	if len(path) == 0 {
		return value, nil
	}
	if tree == nil {
		tree = map[string]any{}
		if _, err := strconv.Atoi(path[0]); err == nil {
			tree = []any{}
		}
	}
	switch t := tree.(type) {
	case map[string]any:
		v, err := put(t[path[0]], path[1:], value)
		t[path[0]] = v
		return t, err
	case []any:
		i, err := strconv.Atoi(path[0])
		if err != nil || i < 0 || i > len(t) {
			return t, fmt.Errorf("invalid index %q for a list of length %d", path[0], len(t))
		}
		if i == len(t) {
			t = append(t, nil)
		}
		t[i], err = put(t[i], path[1:], value)
		return t, err
	}
	return tree, fmt.Errorf("a single value has no %s", path[0])
}

// where returns the position of a setting or of its closest parent. Without a job file, a
// missing setting is attributed to its flag.
func (s *settings) where(path string) job.Place {
	exact := path
	if _, given := s.places[path]; !given && s.file == "" {
		options := jobOptions()
		if i := slices.IndexFunc(options, func(o option) bool { return o.path == path }); i >= 0 {
			return job.Place{Name: "--" + options[i].name()}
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

// text returns an option's value as a string.
func (s *settings) text(o option) string { return s.viper.GetString(o.key()) }
