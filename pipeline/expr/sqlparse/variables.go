package sqlparse

import (
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
)

// ExpandPattern is template.ExpandSQL for a LIKE pattern: values match only themselves. It returns the pattern
// with its escape character, which is a backslash unless one is given.
func ExpandPattern(text, escape string, value func(name string) string) (_, _ string) {
	if escape == "" {
		text, escape = strings.ReplaceAll(text, `\`, `\\`), `\`
	}
	literal := strings.NewReplacer(escape, escape+escape, "%", escape+"%", "_", escape+"_")
	return template.ExpandSQL(text, func(name string) string { return literal.Replace(value(name)) }), escape
}

// Variables returns the template variables that valid SQL text uses.
func Variables(text string) (names []string) {
	if !strings.Contains(text, "{") {
		return nil
	}
	tokens, _ := lex(text)
	for _, t := range tokens {
		if is(t, "String") || is(t, "Variable") {
			template.ExpandSQL(unquote(t.Value), func(name string) string {
				names = append(names, name)
				return ""
			})
		}
	}
	return names
}
