// Package tablename matches the names of database tables against patterns.
package tablename

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Name is a table as the catalog spells it.
type Name struct {
	Schema string // in MySQL the database, and in SQLite "main"
	Table  string
}

// Pattern is TABLE or SCHEMA.TABLE, where * matches any text and ? one character. Case matters. Text
// in double quotes or backticks is literal, and a quote inside it is doubled.
type Pattern struct {
	text          string
	schema, table *regexp.Regexp // schema is nil if the pattern has none
	wildcard      bool           // in the table's part
}

// Parse reads a pattern.
func Parse(text string) (Pattern, error) {
	p, parts := Pattern{text: text}, []string{""}
	var quote rune
	for i, runes := 0, []rune(text); i < len(runes); i++ {
		last := &parts[len(parts)-1]
		switch r := runes[i]; {
		case quote != 0 && r == quote && i+1 < len(runes) && runes[i+1] == quote:
			*last, i = *last+string(r), i+1
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			*last += regexp.QuoteMeta(string(r))
		case r == '"' || r == '`':
			quote = r
		case r == '.':
			parts, p.wildcard = append(parts, ""), false
		case r == '*':
			*last, p.wildcard = *last+".*", true
		case r == '?':
			*last, p.wildcard = *last+".", true
		default:
			*last += regexp.QuoteMeta(string(r))
		}
	}
	var problem error
	switch {
	case quote != 0:
		problem = errors.New("a quote is not closed")
	case len(parts) > 2:
		problem = errors.New("it has more than one dot")
	case parts[0] == "" || parts[len(parts)-1] == "":
		problem = errors.New("a name is empty")
	}
	if problem != nil {
		return Pattern{}, fmt.Errorf(`invalid table pattern %q: %w; write TABLE or SCHEMA.TABLE with * and ?, and put a name such as "a.b" in double quotes`, text, problem)
	}
	p.table = anchored(parts[len(parts)-1])
	if len(parts) == 2 {
		p.schema = anchored(parts[0])
	}
	return p, nil
}

func anchored(expression string) *regexp.Regexp {
	return regexp.MustCompile("^(?s:" + expression + ")$")
}

var namePart = regexp.MustCompile("(?:\"[^\"]*\")+|(?:`[^`]*`)+|[^.]+")

// Exact returns the pattern for one table, given its name with quotes only around whole parts.
func Exact(name string) string {
	return namePart.ReplaceAllStringFunc(name, func(part string) string {
		if strings.IndexAny(part, "\"`") == 0 || !strings.ContainsAny(part, "*?\"`") {
			return part
		}
		return `"` + strings.ReplaceAll(part, `"`, `""`) + `"`
	})
}

// ParseAll reads several patterns.
func ParseAll(texts []string) (patterns []Pattern, _ error) {
	for _, text := range texts {
		p, err := Parse(text)
		if err != nil {
			return nil, err
		}
		patterns = append(patterns, p)
	}
	return patterns, nil
}

// Split divides a list of patterns at the commas outside quotes, and trims the spaces around them.
func Split(list string) (texts []string) {
	var quote rune
	start := 0
	for i, r := range list {
		switch {
		case r == quote:
			quote = 0
		case quote != 0:
		case r == '"' || r == '`':
			quote = r
		case r == ',':
			texts, start = append(texts, strings.TrimSpace(list[start:i])), i+1
		}
	}
	return append(texts, strings.TrimSpace(list[start:]))
}

// String returns the pattern as it was written.
func (p Pattern) String() string { return p.text }

// Qualified reports whether the pattern has a schema.
func (p Pattern) Qualified() bool { return p.schema != nil }

// Literal reports whether the pattern spells out a table's name.
func (p Pattern) Literal() bool { return !p.wildcard }

// Match reports whether a table matches. A pattern without a schema matches in any.
func (p Pattern) Match(n Name) bool {
	return p.table.MatchString(n.Table) && (p.schema == nil || p.schema.MatchString(n.Schema))
}
