package config

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
)

// ellipsis stands for a value that the user chooses, in YAML as well as on a command line.
const ellipsis = "..."

// Arguments returns the shell words that have the effect of a YAML flow mapping in a section of the
// job file, such as {skip: 1} in source.csv. They use the flags that a command has, and otherwise
// --set. It returns "" if the mapping is invalid.
func Arguments(flags *pflag.FlagSet, section, mapping string) string {
	var doc yaml.Node
	if yaml.Unmarshal([]byte(mapping), &doc) != nil || len(doc.Content) == 0 || doc.Content[0].Kind != yaml.MappingNode {
		return ""
	}
	var words []string
	for pair := range slices.Chunk(doc.Content[0].Content, 2) {
		var value any
		if pair[1].Decode(&value) != nil || value == nil {
			return ""
		}
		path := strings.TrimPrefix(section+"."+pair[0].Value, ".")
		own := flagWords(flags, path, value)
		if own == nil {
			own = []string{SetFlag(path, value)}
		}
		words = append(words, own...)
	}
	return strings.Join(words, " ")
}

// SetFlag returns the shell words that give a setting with --set. A nil value is one that the user chooses.
func SetFlag(path string, value any) string {
	if value == nil {
		value = ellipsis
	}
	return setPrefix + ui.ShellQuote(path+"="+setText(value))
}

// flagWords returns a setting as its own flag, or nil if there is none that takes the value.
func flagWords(flags *pflag.FlagSet, path string, value any) (words []string) {
	options := JobOptions()
	i := slices.IndexFunc(options, func(o Option) bool { return o.Path == path })
	if i < 0 {
		return nil
	}
	f := flags.Lookup(options[i].Name())
	if f == nil {
		return nil
	}
	name := "--" + f.Name
	if f.NoOptDefVal != "" {
		if value == !strings.HasPrefix(f.Name, "no-") {
			return []string{name}
		}
		return nil
	}
	values, isList := value.([]any)
	once, ok := f.Value.(*onceValue)
	if !isList {
		values = []any{value}
	} else if !ok || !once.repeats {
		return nil
	}
	for _, v := range values {
		text := fmt.Sprint(v)
		if text == "\t" && f.Name == "delimiter" {
			text = "tab"
		}
		_, isMap := v.(map[string]any)
		switch {
		case isMap || ui.EscapeLine(text) != text || text == "" && !isList:
			return nil
		case strings.HasPrefix(text, "-"):
			words = append(words, name+"="+ui.ShellQuote(text))
		default:
			words = append(words, name, ui.ShellQuote(text))
		}
	}
	return words
}

// setText returns the text that --set parses as a value.
func setText(value any) string {
	if text, ok := value.(string); ok && text != "" && ui.EscapeLine(text) == text {
		if parsed, _, _ := parseSetValue(text, 1); parsed == value {
			return text
		}
	}
	flow, _ := json.Marshal(value) // decoded from a hint, so it has only strings, numbers and lists
	return strings.ReplaceAll(string(flow), `"`+ellipsis+`"`, ellipsis)
}
