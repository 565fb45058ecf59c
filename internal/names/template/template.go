// Package template is the one parser of template variables: {name} and {name:argument}. It also
// expands the variables that derive from a key, and finds text that only looks like a variable.
package template

import (
	"cmp"
	"regexp"
	"strings"
)

const identifier = `[a-zA-Z_]\w*`

// Regular expressions without groups, for lexers that must keep a variable in one token.
const (
	// CodePattern matches a variable in SQL or in a command. Braces have other uses there, as in the
	// struct {key: 1}, so only dates take an argument, and a key's must start with a directive.
	CodePattern = `\{(?:` + identifier + `|date:[^{}]*|key:%-?[a-zA-Z][^{}]*)\}`
	// BracesPattern matches any text in braces, whether or not it is a variable.
	BracesPattern = `\{[^{}]*\}`
)

var (
	variable     = regexp.MustCompile(`\{` + identifier + `(?::[^{}]*)?\}`)
	codeVariable = regexp.MustCompile(CodePattern)
	sqlVariable  = regexp.MustCompile(`\{` + CodePattern + `\}|` + CodePattern)
)

func withoutBraces(text string) string { return text[1 : len(text)-1] }

// Split returns the variables of a template and the text around them. names[i] lies between
// literals[i] and literals[i+1]. A name includes its argument: "key", "date:%Y".
func Split(text string) (literals, names []string) {
	end := 0
	for _, at := range variable.FindAllStringIndex(text, -1) {
		literals = append(literals, text[end:at[0]])
		names = append(names, withoutBraces(text[at[0]:at[1]]))
		end = at[1]
	}
	return append(literals, text[end:]), names
}

// Names returns the variables of a template in order, with their arguments.
func Names(text string) []string {
	_, names := Split(text)
	return names
}

// Prefix returns the text before the first variable, and reports whether there is a variable.
func Prefix(text string) (prefix string, found bool) {
	literals, names := Split(text)
	return literals[0], len(names) > 0
}

// Cut divides a template around the first {name} or {name:argument}, which it returns without its
// braces. found is "" if there is none.
func Cut(text, name string) (before, found, after string) {
	for _, candidate := range Names(text) {
		if Base(candidate) == name {
			before, after, _ = strings.Cut(text, "{"+candidate+"}")
			return before, candidate, after
		}
	}
	return text, "", ""
}

// Base returns a variable's name without its argument.
func Base(name string) string {
	base, _, _ := strings.Cut(name, ":")
	return base
}

// Expand replaces each variable with its value. A variable whose value is "" is left as it is.
func Expand(text string, value func(name string) string) string {
	return variable.ReplaceAllStringFunc(text, func(match string) string {
		return cmp.Or(value(withoutBraces(match)), match)
	})
}

// ExpandSQL replaces each variable in the text of a string literal, even if its value is "".
// {{name}} yields {name}.
func ExpandSQL(text string, value func(name string) string) string {
	return sqlVariable.ReplaceAllStringFunc(text, func(match string) string {
		inner := withoutBraces(match)
		if inner[0] == '{' {
			return inner
		}
		return value(inner)
	})
}

// Regexp turns a template into an unanchored regular expression. literal converts the text around
// the variables, and values returns the expression for a variable.
func Regexp(text string, literal, values func(string) string) string {
	literals, names := Split(text)
	expr := literal(literals[0])
	for i, name := range names {
		expr += values(name) + literal(literals[i+1])
	}
	return expr
}

// Match reports whether a template expands to text if each variable matches the regular expression
// value, and returns the variables' values in order.
func Match(template, text, value string) (values []string, ok bool) {
	if !variable.MatchString(template) {
		return nil, template == text
	}

	expr := Regexp(template, regexp.QuoteMeta, func(string) string { return "(" + value + ")" })
	re, err := regexp.Compile("^(?s:" + expr + ")$")
	if err != nil { // the template is not UTF-8
		return nil, false
	}

	match := re.FindStringSubmatch(text)
	if match == nil {
		return nil, false
	}
	return match[1:], true
}
