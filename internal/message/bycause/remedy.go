package bycause

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
)

// Remedy is what removes one cause from some tables. Its zero value means that none is known.
type Remedy struct {
	Cause   cause.Cause
	Setting *advice.Setting // fixes all of the tables; nil if there is no such setting

	statements []string // of each table
	broad      []string // the same, with those for a whole schema where they exist
}

// RemedyOf collects the remedies that some messages name for the first cause among them.
func RemedyOf(texts ...advice.Text) (r Remedy) {
	for _, text := range texts {
		for _, s := range text.Remedies() {
			r.Cause = cmp.Or(r.Cause, s.Fixes)
			switch {
			case s.Fixes != r.Cause:
			case s.SQL:
				statement := strings.TrimSuffix(s.String(), ";") + ";"
				r.statements = append(r.statements, statement)
				r.broad = append(r.broad, cmp.Or(s.ForSchema, statement))
			default:
				r.Setting = &s
			}
		}
	}

	r.statements = distinct(r.statements)
	r.broad = distinct(r.broad)
	return r
}

// Advice says in one line how to fix all tables, or returns "".
func (r Remedy) Advice(style advice.Style) string {
	switch {
	case r.Setting != nil:
		return "add " + style(*r.Setting) + " to the job"
	case len(r.statements) == 0:
		return ""
	case r.Cause == cause.Unpublished: // they may belong to a hosted service, like its table of logins
		return "leave out any that you do not need with " + style(advice.Key("source.exclude_tables")) + "; for the others, " + r.runStatements()
	}
	return r.runStatements()
}

func (r Remedy) runStatements() string {
	switch {
	case len(r.statements) <= Few:
		return "run: " + strings.Join(r.statements, " ")
	case len(r.broad) <= Few:
		return "run: " + strings.Join(r.broad, " ")
	}
	return "run the SQL script that this command prints with --verbose"
}

// Script returns the statements of all tables below a comment, or "" if Advice has them all.
func (r Remedy) Script() string {
	if len(r.statements) <= Few {
		return ""
	}
	return fmt.Sprintf("-- SQL script for the tables where %s\n%s", r.Cause, strings.Join(r.statements, "\n"))
}
