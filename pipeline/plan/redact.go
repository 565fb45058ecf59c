package plan

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// A job's SQL and variables can hold what the job hides from its readers, such as a salt or the
// addresses that a filter leaves out. A commit record therefore has a redacted plan, with digests in
// their place. Such a plan describes an export, but cannot read its source until it is restored.

// digestPrefix starts the string literal that replaces a text. It is stored, so it must never change.
const digestPrefix = "redacted-sha256:"

// ErrRedacted reports that a plan cannot read its source, because the command has not restored it.
var ErrRedacted = errors.New("the commit record has only digests of the job's SQL and variables; " +
	"repeat the command with the job file, or the source and destination, and the flags that the export had")

// Redacted returns p as a destination may store it. ok is false if p has nothing to hide.
func (p Plan) Redacted() (_ Plan, ok bool) {
	p = p.mapTexts(func(text, redacted string) string {
		ok = ok || redacted != text
		return redacted
	})

	// A committed run has passed its checks.
	dropChecks := func(c *Checks) {
		ok = ok || c.Any()
		c.Conditions = nil
		c.Vars = nil
	}
	dropChecks(&p.Checks)
	for i := range p.Rules {
		dropChecks(&p.Rules[i].Checks)
	}

	if ok { // these repeat the whole job
		p.Rerun = nil
		p.Given = nil
		p.Requested = nil
	}
	return p, ok
}

// RestoredFrom returns p with the texts of job in place of their digests. A text that job does not
// have stays redacted.
func (p Plan) RestoredFrom(job Plan) Plan {
	if !p.IsRedacted() {
		return p
	}

	originals := map[string]string{}
	job.mapTexts(func(text, redacted string) string {
		originals[redacted] = text
		return text
	})
	return p.mapTexts(func(text, _ string) string {
		if original, ok := originals[text]; ok {
			return original
		}
		return text
	})
}

// IsRedacted reports whether p has a digest in place of any text.
func (p Plan) IsRedacted() (found bool) {
	p.visitTexts(func(text *string, _ func(string) string) {
		found = found || isRedacted(*text)
	})
	return found
}

func isRedacted(text string) bool { return strings.Contains(text, digestPrefix) }

// mapTexts returns a copy of p in which each private text is the result of replace.
func (p Plan) mapTexts(replace func(text, redacted string) string) Plan {
	p.Rules = slices.Clone(p.Rules)
	p.Source.Params = maps.Clone(p.Source.Params)
	p.Inputs = slices.Clone(p.Inputs)
	for i, in := range p.Inputs {
		p.Inputs[i].Source.Params = maps.Clone(in.Source.Params)
	}

	p.visitTexts(func(text *string, redact func(string) string) {
		redacted := *text
		if !isRedacted(redacted) {
			redacted = redact(redacted)
		}
		*text = replace(*text, redacted)
	})
	return p
}

// visitTexts calls visit for each private text that is set, with the function that redacts it.
func (p *Plan) visitTexts(visit func(text *string, redact func(string) string)) {
	field := func(text *string, redact func(string) string) {
		if *text != "" {
			visit(text, redact)
		}
	}
	source := func(s *Source) {
		field(&s.Query, func(string) string { return RedactedQuery(*s) })
		for name, value := range s.Params {
			if p.isPublicVariable(name, value) {
				continue
			}
			field(&value, redactValue)
			if value != s.Params[name] {
				s.Params[name] = value
			}
		}
	}

	field(&p.Where, redactSQL)
	field(&p.Select, redactSelect)
	for i := range p.Rules {
		field(&p.Rules[i].Where, redactSQL)
		field(&p.Rules[i].Select, redactSelect)
	}

	source(&p.Source)
	for i := range p.Inputs {
		source(&p.Inputs[i].Source)
	}
}

// isPublicVariable reports whether a destination has a variable's value anyway, as in a key or path.
func (p *Plan) isPublicVariable(name, value string) bool {
	isBuiltIn := IsTableVariable(name) || slices.Contains(Variables, template.Base(name))
	return isBuiltIn || p.Identity != nil && p.Identity.Variables[name] == value
}

func redactValue(value string) string {
	sum := sha256.Sum256([]byte(value))
	return fmt.Sprintf("%s%x", digestPrefix, sum[:16])
}

// redactSQL returns a string literal with the digest of a text, and with the variables that it uses.
func redactSQL(text string) string {
	return sqlparse.QuoteString(digestWithVariables(text))
}

func digestWithVariables(text string) string {
	words := []string{redactValue(text)}
	for _, name := range sqlparse.Variables(text) {
		words = append(words, "{"+name+"}")
	}
	return strings.Join(words, " ")
}

// RedactedQuery returns a source's query as a redacted plan has it. The layout of a DuckDB query
// does not affect the result.
func RedactedQuery(s Source) string {
	if s.Query == "" || isRedacted(s.Query) {
		return s.Query
	}
	if query, err := sqlparse.ParseQuery(s.Query); err == nil && (Plan{Source: s}).InDuckDB() {
		return redactSQL(query.Normalized())
	}
	return redactSQL(s.Query)
}

// redactSelect replaces each expression that has a literal. The names of the columns stay, because
// a later run needs to know which were masked.
func redactSelect(text string) string {
	items, err := sqlparse.ParseItems(text)
	if err != nil {
		return redactSQL(text)
	}

	digest := &sqlparse.Expr{Op: sqlparse.String, Text: digestWithVariables(text)}
	if !replaceLiterals(items, digest) {
		return text
	}
	return sqlparse.FormatItems(items)
}

// replaceLiterals gives every item that has a literal another expression, and reports whether any has.
func replaceLiterals(items []sqlparse.Item, with *sqlparse.Expr) (replaced bool) {
	for i, item := range items {
		if item.Expr.Op == sqlparse.Star {
			replaced = replaceLiterals(item.Expr.Replace, with) || replaced
			continue
		}
		item.Expr.Walk(func(e *sqlparse.Expr) {
			if e.Op == sqlparse.String || e.Op == sqlparse.Number {
				items[i].Expr = with
				replaced = true
			}
		})
	}
	return replaced
}
