package config

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// readSets applies --set, which has the highest precedence.
func (s *Settings) readSets(flags *pflag.FlagSet) error {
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
		if !ok || path == "" || strings.Contains(path, "://") {
			return UsageErrorf("--set %s: expected key.path=value", redact.Key(set))
		}

		// As with --type, the last declaration counts, so that a suggested one can be added to a command.
		declaresType := strings.HasPrefix(strings.ToLower(path), "source.type_map.")
		if given[strings.ToLower(path)] && !declaresType {
			return UsageErrorf("--set %s: the setting is given twice", path)
		}
		given[strings.ToLower(path)] = true
		value, node, err := parseSetValue(text, strings.Count(path, ".")+1)
		if err != nil {
			return UsageErrorf("--set %.80s: %w", path, err)
		}

		at := strings.ToLower(path)
		earlier := s.givenAt(at)
		if err := s.Set(path, value); err != nil {
			return UsageErrorf("--set %s: %w", path, err)
		}
		s.placeSet(path, text, node)
		s.recordOverride(at, earlier)
	}
	return nil
}

// placeSet attributes a setting and everything below it to --set. A setting that takes only a string
// gets the text as it was written, even if that is a valid mapping, as {key} is.
func (s *Settings) placeSet(path, text string, node *yaml.Node) {
	at, place := strings.ToLower(path), job.Place{Name: setPrefix + path}
	s.clearPlaces(at)
	l := &positionReader{places: map[string]job.Place{}}
	if node != nil {
		l.walk(at, node)
	}
	if node == nil || node.Kind == yaml.MappingNode {
		place.Text = text
	}
	s.places[at] = place
	for p, inner := range l.places {
		s.places[p] = job.Place{Name: place.Name, Text: inner.Text}
	}
}

// parseSetValue parses text as YAML if all of it is a plain or quoted scalar or a flow collection, and
// returns the node of a collection too. Anything else, including | and #, is a literal string.
// depth is the number of elements in the setting's path.
func parseSetValue(text string, depth int) (any, *yaml.Node, error) {
	if depth > maxJobDepth {
		return nil, nil, errTooDeep
	}
	var doc yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&doc); err != nil || len(doc.Content) == 0 {
		return text, nil, nil
	}
	if decoder.Decode(new(yaml.Node)) != io.EOF { // as in {key}_{part}.dat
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
	quoteNullKeys(n)
	var v any
	if err := n.Decode(&v); err != nil || v == nil {
		return text, nil, nil
	}
	if collection {
		return v, n, nil
	}
	return v, nil, nil
}

// quoteNullKeys makes the option named null a string key.
func quoteNullKeys(n *yaml.Node) {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Value == "null" {
			child.Tag = "!!str"
		}
		quoteNullKeys(child)
	}
}

// Set stores a value at a dotted path. An index just past the end of a list appends.
func (s *Settings) Set(path string, value any) error {
	if s.Values == nil {
		s.Values = map[string]any{}
	}
	_, err := put(s.Values, strings.Split(strings.ToLower(path), "."), value)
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
