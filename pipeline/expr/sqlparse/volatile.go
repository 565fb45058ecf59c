package sqlparse

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// VolatileHint says what to use instead of a function whose result differs between runs.
const VolatileHint = "its value would differ when a run is resumed; use {key}, now() for the time at which the run began, or DATE '{date}' for that day"

// These depend on the clock or on chance. The keywords need no parentheses.
var (
	volatileKeywords  = strings.Fields("current_date current_time current_timestamp localtime localtimestamp")
	volatileFunctions = strings.Fields(`age ago current_localtime current_localtimestamp currval gen_random_uuid get_current_time
		get_current_timestamp nextval now random today transaction_timestamp txid_current uuid uuidv4 uuidv7`)
)

// runStart returns the expression that now() stands for. It takes the time from the run's ID, through a
// variable, so every attempt and every worker of the run gets the same.
func runStart(at Pos) *Expr {
	text := &Expr{Pos: at, Op: String, Text: "{date:%Y-%m-%d %H:%M:%S}Z"}
	return &Expr{Pos: at, Op: Cast, Args: []*Expr{text}, Type: columnar.Type{Kind: columnar.TimestampTZ}}
}

// IsVolatile reports whether a function or keyword can have another value each time.
func IsVolatile(name string) bool {
	name = strings.ToLower(name)
	return slices.Contains(volatileKeywords, name) || slices.Contains(volatileFunctions, name)
}

// Volatile reports whether the query can yield other rows from the same tables.
func (q Query) Volatile() bool {
	for i, t := range q.body() {
		if isAny(t, volatileKeywords...) || isAny(t, "tablesample") || isAny(t, "using") && isAny(q.tokens[i+1], "sample") {
			return true
		}
	}
	return q.Calls(IsVolatile)
}
