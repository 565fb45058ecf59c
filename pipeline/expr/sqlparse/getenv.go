package sqlparse

import (
	"regexp"
	"strings"
)

// Getenv is the function that reads an environment variable.
const Getenv = "getenv"

// GetenvUsage is the error for any other argument than a name.
const GetenvUsage = "getenv needs the name of an environment variable as a literal, as in getenv('SALT')"

var envName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// EnvNames returns the variables that valid SQL text reads with getenv, and whether every call names one.
func EnvNames(text string) (names []string, ok bool) {
	if !strings.Contains(strings.ToLower(text), Getenv) {
		return nil, true
	}
	tokens, _ := lex(text)
	for i := 0; i+1 < len(tokens); i++ {
		if is(tokens[i], "String") || !strings.EqualFold(unquote(tokens[i].Value), Getenv) || tokens[i+1].Value != "(" {
			continue
		}
		oneLiteral := i+3 < len(tokens) && is(tokens[i+2], "String") && tokens[i+3].Value == ")"
		if !oneLiteral || !envName.MatchString(unquote(tokens[i+2].Value)) {
			return nil, false
		}
		names = append(names, unquote(tokens[i+2].Value))
	}
	return names, true
}
