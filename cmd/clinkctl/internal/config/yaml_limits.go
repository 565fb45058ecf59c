package config

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Limits on a job's YAML. Loading takes memory for each value, and time that is quadratic in the depth
// and in the keys of a mapping. The size leaves room for the 65,536 columns that can be inferred.
const (
	maxJobBytes  = 8 << 20
	maxJobDepth  = 64
	maxJobValues = 500_000
	maxJobKeys   = 1000 // of one mapping
)

var errTooDeep = fmt.Errorf("nested more than %d levels deep", maxJobDepth)

// yamlSize measures a document as if its aliases were expanded.
type yamlSize struct{ values, bytes int }

// add counts n, which has depth collections around it. If a limit is exceeded, it returns the line.
func (s *yamlSize) add(n *yaml.Node, depth int) (line int, err error) {
	if n.Kind == yaml.AliasNode {
		_, err := s.add(n.Alias, depth)
		return n.Line, err
	}
	s.values, s.bytes = s.values+1, s.bytes+len(n.Value)
	switch {
	case n.Kind != yaml.ScalarNode && depth >= maxJobDepth:
		return n.Line, errTooDeep
	case n.Kind == yaml.MappingNode && len(n.Content) > 2*maxJobKeys:
		return n.Line, fmt.Errorf("a mapping has more than %d keys", maxJobKeys)
	case s.values > maxJobValues || s.bytes > maxJobBytes:
		return n.Line, fmt.Errorf("more than %d values or %d MiB, with aliases expanded", maxJobValues, maxJobBytes>>20)
	}
	for _, child := range n.Content {
		if line, err := s.add(child, depth+1); err != nil {
			return line, err
		}
	}
	return 0, nil
}
