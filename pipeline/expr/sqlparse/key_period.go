package sqlparse

import (
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
)

// The patterns match lowercase SQL in which each use of the key is written as the word keyMark.
const (
	keyMark = "\x00"
	today   = `(?:current_date\b(?:\(\))?|curdate\(\)|date\((?:'now'|now\(\))\)|now\(\)::date)`
	opening = `(?:\s|'|\w*\(|date\b|timestamp(?:tz)?\b)*`    // such as CAST( before a value
	closing = `(?:\s|'|\)|::\w+|as\s+\w+|,\s*'[^']*'\s*\))*` // such as ::date after it
)

var (
	equalsToday  = regexp.MustCompile(`([^<>!]=\s*)` + today)
	selectsToday = regexp.MustCompile(today + `\s*=|<\s*` + today + `\s*\+\s*(?:1\b|interval\s*'?1'?\s*day)`)
	fromClause   = regexp.MustCompile(`\bfrom\b`)
	asBound      = regexp.MustCompile(`(?:<=?|[^<]>)` + opening + `$`)
	subtracted   = regexp.MustCompile(`(?:date_sub|subdate)\(` + opening + `$`)
	minus        = regexp.MustCompile(`^` + closing + `(?:-|,\s*'-)`)
	plus         = regexp.MustCompile(`^` + closing + `(?:\+|,\s*(?:'\+|interval))`)
)

// SelectsKeyPeriod reports whether a query may select the rows of the period that a key names, with
// {key}, the key's text or today's date. It does not if it uses the key only in its select list, to
// compute an earlier date, or as the bound of a snapshot, as in "created < {key}".
func SelectsKeyPeriod(query, key string) bool {
	text := strings.ToLower(template.ExpandSQL(query, func(name string) string {
		if template.IsKey(name) || name == "date" {
			return keyMark
		}
		return "''"
	}))
	text = strings.ReplaceAll(text, "'"+strings.ToLower(key)+"'", keyMark)
	text = equalsToday.ReplaceAllString(text, "${1}"+keyMark)
	if from := fromClause.FindStringIndex(text); from != nil {
		text = text[from[0]:]
	}

	if selectsToday.MatchString(text) {
		return true
	}

	parts := strings.Split(text, keyMark)
	for i, after := range parts[1:] {
		isEarlier := minus.MatchString(after) || subtracted.MatchString(parts[i])
		isBound := asBound.MatchString(parts[i]) && !plus.MatchString(after)
		if !isEarlier && !isBound {
			return true
		}
	}
	return false
}
