package plan

import (
	"fmt"
	"strings"
)

// The sink setting on_cascade and two of its values. The default is to warn.
const (
	OnCascade    = "on_cascade"
	CascadeFail  = "fail"
	CascadeAllow = "allow"
)

// Cascade is a table with delete_missing, and the tables into which its foreign keys pass those deletes on.
type Cascade struct {
	Table   string
	Reached []string
	Setting string // the sink's on_cascade, or ""
}

// Problem describes the cascade, which must reach some table.
func (c Cascade) Problem() string {
	return fmt.Sprintf("deleting the missing keys of %s also deletes or changes rows of %s, through foreign keys",
		c.Table, strings.Join(c.Reached, ", "))
}

// CascadeFix says what to do about the Problem of a Cascade that the job only warns of.
const CascadeFix = "to refuse that, set on_cascade: fail in the sink (--set sinks.0.on_cascade=fail), and to accept it, on_cascade: allow"

// CascadeProblems returns the problems of the cascades that the job has not accepted.
func (p Plan) CascadeProblems() (problems []string) {
	for _, c := range p.Resolved.Cascades {
		if len(c.Reached) > 0 && c.Setting != CascadeAllow {
			problems = append(problems, c.Problem())
		}
	}
	return problems
}

// CascadeWarnings returns each of CascadeProblems with its fix.
func (p Plan) CascadeWarnings() (warnings []string) {
	for _, problem := range p.CascadeProblems() {
		warnings = append(warnings, problem+"; "+CascadeFix)
	}
	return warnings
}
