package schema

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// findRespelled adds a risk if keep_spelling would change what the job writes for its sample. It looks
// only at the columns and fields that the job outputs unchanged, so it never quotes a masked value.
func (r *resolution) findRespelled() {
	src, ok := r.Source.(sourcefiles.SampleDecoder)
	if !ok || !r.Plan.WarnsAboutSpelling() {
		return
	}
	p, ok := r.Plan.Respellable()
	if !ok {
		return
	}
	program, err := p.Program()
	if err != nil {
		return // validation reports the error
	}
	if r.OnlyNewRisks && !r.respellsAnew(transform.Names(program.Output)) {
		return
	}

	search := respellingSearch{toCSV: slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return s.Format == "csv" })}
	examples := make([]string, len(program.Output))
	var out columnar.Batch
	_ = src.DecodeSample(p, func(in *columnar.Batch) { // the run reports what cannot be decoded
		program.Apply(in, &out)
		for i, c := range program.Output {
			if examples[i] == "" && out.Rows > 0 {
				examples[i] = search.example(&out, &out.Columns[i], c.Type)
			}
		}
	})

	var names []string
	var example string
	for i, c := range program.Output {
		if examples[i] == "" {
			continue
		}
		if names == nil {
			example = examples[i]
		}
		names = append(names, c.Name)
	}
	if names == nil {
		return
	}

	subject := "column " + names[0] + " is"
	if len(names) > 1 {
		subject = "columns " + outcome.Abbreviate(names) + " are"
	}
	warning := message.Warnf("lost_spelling", "%s not written as in the source: %s", subject, example).
		WithFix("to keep the spelling, use %s", advice.Flags("--set source.keep_spelling=true"))
	r.Risks = append(r.Risks, Risk{Message: warning, IsNew: r.respellsAnew(names)})
}

// respellsAnew reports whether the previous export lacked some of the output columns, or kept their spelling.
func (r *resolution) respellsAnew(outputs []string) bool {
	if r.first {
		return true
	}

	// A manifest names only the source's columns.
	if r.earlierPlan == nil {
		return slices.ContainsFunc(r.added, func(name string) bool { return slices.Contains(outputs, r.Plan.ExportedName(name)) })
	}

	then, respelled := r.earlierPlan.Respellable()
	if !respelled || r.earlierPlan.Source.KeepSpelling {
		return true
	}
	had := namesOf(then.OutputColumns())
	return slices.ContainsFunc(outputs, func(name string) bool { return !slices.Contains(had, name) })
}

// respellingSearch compares the source's text of values with the text that their types give them.
type respellingSearch struct {
	toCSV bool // otherwise all destinations are JSON

	parser          spelling.Parser
	kept, canonical []byte
}

// example describes the first value of a vector, at any depth, whose two texts differ, or returns "".
func (s *respellingSearch) example(b *columnar.Batch, v *columnar.Vector, t columnar.Type) string {
	for i, field := range t.Fields {
		if example := s.example(b, &v.Kids[i], field.Type); example != "" {
			return example
		}
	}
	if t.Spells == 0 {
		return ""
	}

	for _, span := range v.Str {
		if text := b.Bytes(span); s.differs(t, text) {
			return fmt.Sprintf("%s becomes %s", text, s.canonical)
		}
	}
	return ""
}

// differs reports whether keep_spelling changes how a value is written. It sets s.canonical.
func (s *respellingSearch) differs(t columnar.Type, text []byte) bool {
	var err error
	s.canonical, err = s.parser.AppendCanonical(s.canonical[:0], t, text)
	switch {
	case err != nil, bytes.Equal(text, s.canonical):
		return false
	case s.toCSV, t.Spells.Temporal():
		return true
	case spelling.IsNonFinite(t.Spells, text):
		return false
	}

	s.kept = spelling.AppendJSON(s.kept[:0], t.Spells, text)
	return !bytes.Equal(s.kept, s.canonical)
}
