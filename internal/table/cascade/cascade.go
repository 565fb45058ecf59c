// Package cascade describes the deletes of delete_missing that foreign keys pass on to other tables,
// and the sink setting that accepts or refuses them.
package cascade

import (
	"fmt"
	"strings"
)

// The sink setting on_cascade and two of its values. The default is to warn.
const (
	Option = "on_cascade"
	Fail   = "fail"
	Allow  = "allow"
)

// Cascade is a table with delete_missing, and the tables into which its foreign keys pass those deletes on.
type Cascade struct {
	Table   string
	Reached []string
	Setting string // the sink's on_cascade, or ""
}

// Problem describes a cascade, which must reach some table.
func Problem(c Cascade) string {
	return fmt.Sprintf("deleting the missing keys of %s also deletes or changes rows of %s, through foreign keys",
		c.Table, strings.Join(c.Reached, ", "))
}

// Fix says what to do about the Problem of a Cascade that the job only warns of.
const Fix = "to refuse that, set on_cascade: fail in the sink (--set sinks.0.on_cascade=fail), and to accept it, on_cascade: allow"

// Problems returns the problems of the cascades that the job has not accepted.
func Problems(cascades []Cascade) (problems []string) {
	for _, c := range cascades {
		if len(c.Reached) > 0 && c.Setting != Allow {
			problems = append(problems, Problem(c))
		}
	}
	return problems
}

// Warnings returns each of Problems with its fix.
func Warnings(cascades []Cascade) (warnings []string) {
	for _, problem := range Problems(cascades) {
		warnings = append(warnings, problem+"; "+Fix)
	}
	return warnings
}
