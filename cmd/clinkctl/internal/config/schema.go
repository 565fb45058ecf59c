package config

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/setting"
)

// Schema is a JSON Schema (https://json-schema.org/draft-07).
type Schema map[string]any

// schemaBuilder builds schemas from setting descriptions.
type schemaBuilder struct {
	keys  []setting.Key
	named map[string]bool // formats and backends
}

// JobSchema describes job files. Rules that span several settings are checked only by the
// decoder.
func JobSchema(w wiring.Wiring) Schema {
	definitions := Schema{}
	s := schemaBuilder{DescribedKeys(w), map[string]bool{}}
	for _, p := range Sections(w) {
		s.named[p.Name] = true
		definitions[p.Name] = schemaBuilder{keys: p.Options}.object("")
	}
	job := s.object("")
	job["$schema"] = "http://json-schema.org/draft-07/schema#"
	job["title"] = "clinkctl job"
	job["definitions"] = definitions
	return job
}

// object returns the schema of the mapping at a path.
func (s schemaBuilder) object(at string) Schema {
	properties := Schema{}
	for _, k := range s.keys {
		if above, name := SplitPath(k.Path); above == at {
			properties[name] = s.property(k, name)
		}
	}
	return Schema{"type": "object", "properties": properties, "additionalProperties": false}
}

// SplitPath splits a dotted path into its parent and last element.
func SplitPath(path string) (above, name string) {
	i := strings.LastIndexByte(path, '.')
	return path[:max(i, 0)], path[i+1:]
}

func (s schemaBuilder) property(k setting.Key, name string) Schema {
	if s.named[name] {
		return Schema{"$ref": "#/definitions/" + name}
	}
	p := Schema{}
	switch {
	case slices.Contains(k.Choices, "true"):
		p["anyOf"] = []Schema{{"type": "boolean"}, {"enum": k.Choices}}
	case len(k.Choices) > 0 && slices.Contains(k.Takes, setting.Whole):
		p["anyOf"] = []Schema{s.value(k, setting.Whole), {"enum": k.Choices}}
	case len(k.Choices) > 0:
		p["enum"] = k.Choices
	case len(k.Takes) == 1:
		p = s.value(k, k.Takes[0])
	case len(k.Takes) > 1:
		var either []Schema
		for _, kind := range k.Takes {
			either = append(either, s.value(k, kind))
		}
		p["anyOf"] = either
	}
	if strings.HasPrefix(k.Path, "tables.0.") && name != "match" { // null removes the job's setting
		p = Schema{"anyOf": []Schema{p, {"type": "null"}}}
	}
	if k.Help != "" {
		p["description"] = k.Help
	}
	if k.Default != "" {
		p["default"] = TypedDefault(k.Default)
	}
	return p
}

// value returns the schema of one kind. Numbers and booleans may be strings, as they are in
// flags.
func (s schemaBuilder) value(k setting.Key, kind setting.Kind) Schema {
	text := Schema{"type": []string{"string", "number", "boolean"}}
	switch kind {
	case setting.Whole:
		return bounded(k, Schema{"type": []string{"integer", "string"}, "pattern": `^-?[0-9]+$`})
	case setting.Size:
		return bounded(k, Schema{"type": []string{"integer", "string"}, "pattern": `^[0-9]+ *([KMGT]iB)?$`})
	case setting.Duration:
		return Schema{"type": []string{"string", "integer"}, "maximum": 0, "pattern": `^([0-9.]+(ns|us|µs|ms|s|m|h))+$|^0$`}
	case setting.Truth:
		return Schema{"type": []string{"boolean", "string"}, "pattern": `^(true|false)$`}
	case setting.Texts:
		return Schema{"type": "array", "items": text}
	case setting.Pairs:
		return Schema{"type": "array", "items": Schema{"type": "string", "pattern": "^[^=]+="}}
	case setting.List:
		if k.Path == "tables.0.columns" {
			k.Path = "source.columns"
		}
		item := s.object(k.Path + ".0")
		if k.Path == "source.columns" { // a bare name selects a column
			item["type"] = []string{"object", "string"}
		}
		return Schema{"type": "array", "items": item}
	case setting.Named:
		return Schema{"type": "object", "additionalProperties": text}
	case setting.Mapping:
		m := s.object(k.Path)
		if len(m["properties"].(Schema)) == 0 { // user-defined names
			m["additionalProperties"] = text
		}
		return m
	}
	return text
}

func bounded(k setting.Key, s Schema) Schema {
	if k.Least != 0 || k.Most != 0 {
		s["minimum"] = k.Least
	}
	if k.Most != 0 && k.Most != math.MaxInt64 {
		s["maximum"] = k.Most
	}
	return s
}

// TypedDefault converts a default to a number or boolean if possible, so that editors do not quote it.
func TypedDefault(text string) any {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	}
	if truth, err := strconv.ParseBool(text); err == nil {
		return truth
	}
	return text
}
