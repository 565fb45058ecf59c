package plan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

// Decode reads a journaled plan. Integer options come back as int, as they do from a job file.
func Decode(text []byte) (Plan, error) {
	var s Stored
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber() // a float64 would print 1048576 as 1.048576e+06, which no option accepts
	if err := d.Decode(&s); err != nil {
		return Plan{}, fmt.Errorf("decode the journaled plan: %w", err)
	}
	p := s.plan()
	options := []map[string]any{p.Source.Options, p.Source.Reach}
	sinks := slices.Clip(p.Sinks)
	for _, rule := range p.Rules {
		sinks = append(sinks, rule.Sinks...)
	}
	for _, s := range sinks {
		options = append(options, s.Options, s.Reach, s.Shape)
		if s.ManifestTo != nil {
			options = append(options, s.ManifestTo.Reach, s.ManifestTo.Shape)
		}
	}
	for _, m := range options {
		typeNumbers(m)
	}
	return p, nil
}

// DecodeLocation is Decode for a Location.
func DecodeLocation(text []byte) (Location, error) {
	var at Location
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err := d.Decode(&at)
	typeNumbers(at.Reach)
	typeNumbers(at.Shape)
	return at, err
}

// typeNumbers recursively converts each json.Number to int or float64.
func typeNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := strconv.Atoi(v.String()); err == nil {
			return n
		}
		if f, err := v.Float64(); err == nil {
			return f
		}
	case map[string]any:
		for k, x := range v {
			v[k] = typeNumbers(x)
		}
	case []any:
		for i, x := range v {
			v[i] = typeNumbers(x)
		}
	}
	return v
}
