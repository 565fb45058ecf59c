package schema

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/runstate"
)

// keepAssignedText reads as text the columns that a SQL job only assigns to VARCHAR, so that 3.10 stays 3.10.
func (r *resolution) keepAssignedText(now []columnar.Column) {
	if !strings.Contains(r.Plan.Select, "CHECKED_CAST") {
		return
	}
	for i := range now {
		if c := &now[i]; !c.Declared && r.Plan.OnlyAsText(c.Name) {
			c.Type = columnar.Type{Kind: columnar.String}
			c.Declared = true
			c.Sample = nil
			if !r.rules.untyped {
				r.Plan.Resolved.Lenient = append(r.Plan.Resolved.Lenient, c.Name)
			}
		}
	}
}

var (
	dateLiteral = regexp.MustCompile(`^(\d{4}[-./]\d\d?[-./]\d\d?|\d\d?[-./]\d\d?[-./]\d{4})\b`)
	digits      = regexp.MustCompile(`\d+`)
)

// checkDateComparisons refuses to compare a date with a column whose dates are read as text, unless the
// text gives the same answer.
func (r *resolution) checkDateComparisons(now []columnar.Column) error {
	for _, x := range r.Plan.Comparisons() {
		i := slices.IndexFunc(now, func(c columnar.Column) bool { return strings.EqualFold(c.Name, x.Column) })
		if i < 0 || now[i].Declared || now[i].Sample == nil || now[i].Sample.Date == "" || !dateLiteral.MatchString(x.Literal) {
			continue
		}

		c := now[i]
		example := c.Sample.Date
		sameForm := dateShape(example) == dateShape(x.Literal) && yearFirst(example) == yearFirst(x.Literal)
		sortsAsText := yearFirst(example)
		if sameForm && (!x.Ordered || sortsAsText) {
			continue
		}

		var flags []string
		for _, form := range spelling.DateFormats(example) {
			kind := columnar.Date
			if strings.Contains(form, "%M") {
				kind = columnar.Timestamp
			}
			flags = append(flags, format.TypeFlag(c.Name, columnar.Type{Kind: kind}, "format="+form))
		}

		return outcome.Failf(outcome.Usage, nil, "column %s holds dates that are read as text, so comparing it with '%s' would select the wrong rows; use %s, and write the date as in '2026-01-31'",
			c.Name, x.Literal, strings.Join(flags, " or ")).Because(cause.TextDates)
	}
	return nil
}

// dateShape returns the date that starts a text with 0 in place of each number, such as 0-0-0.
func dateShape(text string) string {
	return digits.ReplaceAllString(dateLiteral.FindString(text), "0")
}

func yearFirst(date string) bool { return len(digits.FindString(date)) == 4 }

// findFallbacks gives the trait Fallback to the inferred columns that an expression orders as text, so that
// a wrong result fails the run. It does not matter whether the sample, the history or a table has made them text.
func (r *resolution) findFallbacks(now []columnar.Column) {
	p := &r.Plan
	traits := p.Resolved.Traits
	for _, c := range p.Columns {
		at := r.sampledAs(now, c)
		fromText := r.rules.text || r.isPartition(c.Name)
		inferred := at >= 0 && !r.declares(c.Name)
		if fromText && inferred && traits[c.Name] == "" && transform.MayBeFallback(now[at]) {
			traits[c.Name] = transform.Fallback
		}
	}

	compared := map[string]bool{}
	if program, _ := p.Program(); program != nil { // validation reports the error
		for _, x := range program.TextComparisons {
			compared[x.Column] = true
		}
	}
	maps.DeleteFunc(traits, func(name, trait string) bool { return trait == transform.Fallback && !compared[name] })
}

// warnAboutJSONLengths logs each len of JSON. Its advice keeps the type of the result.
func (r *resolution) warnAboutJSONLengths() {
	if program, _ := r.Plan.Program(); program != nil { // validation reports the error
		for _, e := range program.JSONLengths {
			message.Warnf("expression", "%s counts characters, because %s is JSON, not a list; "+
				"write json_array_length(%[2]s)::BIGINT for an array's elements, or len(%[2]s::VARCHAR) for characters", e, e.Args[0]).
				AboutOutput().Log(r.Log)
		}
	}
}

// orderCaveat returns a line to follow the advice to declare a column as text, if an expression orders that
// column. The order of a declared column is not checked.
func (r *resolution) orderCaveat(columns []runstate.Column, name string) string {
	p := r.Plan
	at := slices.IndexFunc(columns, named(name))
	if at < 0 {
		return ""
	}

	p.Columns = slices.Clone(columns)
	p.Columns[at] = runstate.Column{Name: name, Type: columnar.String.String()}
	p.Resolved.Traits = map[string]string{name: transform.Fallback}
	program, _ := p.Program() // if text is invalid there, the next run says so
	if program == nil || len(program.TextComparisons) == 0 {
		return ""
	}
	return "\n  the job orders " + name + ", and as text '9' is greater than '50', so also " + program.TextComparisons[0].Advice
}

// findTraits records the traits of the source's columns.
func (r *resolution) findTraits(ctx context.Context) (err error) {
	p := &r.Plan
	var native map[string]columnar.Native
	if src, ok := r.Source.(nativeSource); ok {
		if native, err = src.NativeTypes(ctx); err != nil {
			return outcome.SourceFailure(err)
		}
	}

	p.Resolved.Traits = map[string]string{}
	for _, c := range p.Columns {
		trait := transform.TraitOf(native[cmp.Or(c.From, c.Name)])
		if c.Type != columnar.String.String() || c.Value != "" {
			trait = ""
		}

		switch {
		case r.declares(c.Name):
			if trait == transform.Padded {
				p.Resolved.Traits[c.Name] = transform.DeclaredPadded
			}
		case trait != "":
			p.Resolved.Traits[c.Name] = trait
		case r.rules.text && strings.HasPrefix(c.Type, "decimal"):
			p.Resolved.Traits[c.Name] = transform.SampledScale
		}
	}
	return nil
}
