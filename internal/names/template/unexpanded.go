package template

import (
	"regexp"
	"strings"
	"sync"
)

// Context is the kind of text that Unexpanded searches. The more uses braces and dollar signs have
// in it, the less counts as a mistake.
type Context int

// The contexts. Each has the mistakes of the previous one, and more.
const (
	InCommand Context = iota // a shell expands its variables
	InValue                  // SQL, data, and text that may hold a secret
	InPath                   // a path or file name, in which all variables are expanded
	InName                   // a key or table name, after its variables were expanded
)

var mistakes = sync.OnceValue(func() map[Context]*regexp.Regexp {
	command := []string{
		`\{ *(?:date|key) *[-+] *\d[^{}]*\}`, // {date-1}
		`\{(?:date|key):(?i:yy)[\w/-]*\}`,    // {date:YYYYMMDD}
		`\{\{ +ds(?:_nodash)? +\}\}`,         // Airflow's date
	}
	value := append([]string{
		`\$\(date\b[^)]*\)?`,
		"`date +[-+][^`]*`",
		`\$\{[A-Z_][A-Z0-9_]*\}`,
	}, command...)
	name := append([]string{
		`\$?\{+[^{}]*\}+`,
		`\$\([^)]*\)?`,
		`\$[A-Z][A-Z0-9_]*\b|\B\$[a-zA-Z]\w*`, // but not Company$Customer
		`%(?:Y|y|F\b)(?:[-_/]?%[a-zA-Z])*`,    // a strftime format without a variable
		`%[A-Z_]{3,}%`,                        // a variable of cmd.exe
	}, value...)

	anyOf := func(patterns []string) *regexp.Regexp { return regexp.MustCompile(strings.Join(patterns, "|")) }
	return map[Context]*regexp.Regexp{InCommand: anyOf(command), InValue: anyOf(value), InName: anyOf(name)}
})

// Unexpanded returns a part of text that looks like a date or variable but is taken literally, or "".
func Unexpanded(text string, in Context) string {
	if !strings.ContainsAny(text, "{$%`") {
		return ""
	}
	if in != InPath {
		return mistakes()[in].FindString(text)
	}

	// Hide the path's variables, without moving the other text.
	masked := Expand(text, func(name string) string { return strings.Repeat("X", len(name)+len("{}")) })
	if at := mistakes()[InName].FindStringIndex(masked); at != nil {
		return text[at[0]:at[1]]
	}
	return Unexpanded(text, InValue)
}

var (
	shellVariable      = regexp.MustCompile(`^.*?(?:\$[A-Z{(]|(?:^|/)\$[a-z])[^/]*`)
	shellVariableInURL = regexp.MustCompile(`\$\{[A-Z_][A-Z0-9_]*\}|(^|[/:@=])\$[A-Z_][A-Z0-9_]*([/:@?&]|$)`)
)

// ThroughShellVariable returns a path to the end of its first segment with $NAME, ${NAME},
// $(command) or a leading $name, or "" if it has none.
func ThroughShellVariable(path string) string { return shellVariable.FindString(path) }

// HasShellVariable reports whether a value has ${NAME}, or $NAME as all of it or as a whole part of a
// URL. It accepts other dollar signs and quotes nothing, because the value may hold a password.
func HasShellVariable(value string) bool { return shellVariableInURL.MatchString(value) }
