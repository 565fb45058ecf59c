package schema

import (
	"log/slog"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// remedy identifies the fix that a sample's warning offers.
type remedy struct{ text, options, otherOptions string }

func remedyOf(s *columnar.Sample) remedy {
	text := format.WithoutExample(s)
	if _, fix, ok := strings.Cut(text, "; "); ok {
		text = fix
	}
	return remedy{text, s.DeclareOptions, s.OtherOptions}
}

// logSampleWarnings logs the warnings of the columns' samples, one for each remedy.
func logSampleWarnings(log *slog.Logger, p plan.Plan, columns []columnar.Column) {
	var order []remedy
	groups := map[remedy][]columnar.Column{}
	for _, c := range columns {
		if c.Sample == nil || c.Sample.Warning == "" {
			continue
		}

		fix := remedyOf(c.Sample)
		if groups[fix] == nil {
			order = append(order, fix)
		}
		groups[fix] = append(groups[fix], c)
	}

	for _, fix := range order {
		advice.Warn(log, sampleWarning(p, groups[fix]))
	}
}

// sampleWarning describes the problem of the first of some columns, and the remedy for all of them.
func sampleWarning(p plan.Plan, columns []columnar.Column) advice.Text {
	name, sample := columns[0].Name, columns[0].Sample
	text := advice.Textf("column %s %s", name, advice.Of(sample, sample.Warning))
	if sample.Example != "" && !lineage.Parse("", p.Select).Publishes(name) {
		text = advice.Textf("column %s %s", name, format.WithoutExample(sample))
	}

	if len(columns) > 1 {
		var names []string
		for _, c := range columns {
			names = append(names, c.Name)
		}
		text = advice.Textf("%d columns need the same fix (%s): %s", len(names), outcome.Abbreviate(names), text)
	}

	if sample.Declare != nil {
		text = advice.Textf("%s, use %s", text, typeFlags(columns, sample.DeclareOptions))
	}
	if sample.OtherOptions != "" {
		text = advice.Textf("%s or %s", text, typeFlags(columns, sample.OtherOptions))
	}
	return text
}

// typeFlags returns the flags that give each column the type that its sample suggests.
func typeFlags(columns []columnar.Column, options string) advice.Setting {
	var flags []string
	for _, c := range columns {
		flags = append(flags, format.TypeFlag(c.Name, *c.Sample.Declare, strings.Fields(options)...))
	}
	return advice.Verbatim(strings.Join(flags, " "))
}
