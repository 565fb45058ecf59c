package schema

import (
	"cmp"
	"log/slog"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/snake"
	"github.com/clinkctl/clinkctl/internal/text/inference"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// remedy identifies the fix that a sample's warning offers.
type remedy struct{ text, options, otherOptions string }

func remedyOf(s *columnar.Sample) remedy {
	warning := inference.Masked(s)
	return remedy{cmp.Or(warning.Fix.String(), warning.Text.String()), s.DeclareOptions, s.OtherOptions}
}

// logSampleWarnings logs the warnings of the columns' samples, one for each remedy.
func logSampleWarnings(log *slog.Logger, p plan.Plan, columns []columnar.Column, level message.Level) {
	var order []remedy
	groups := map[remedy][]columnar.Column{}
	for _, c := range columns {
		if c.Sample == nil || c.Sample.Warning.IsZero() {
			continue
		}

		fix := remedyOf(c.Sample)
		if groups[fix] == nil {
			order = append(order, fix)
		}
		groups[fix] = append(groups[fix], c)
	}

	for _, fix := range order {
		m := sampleWarning(p, groups[fix])
		m.Level = level
		m.OfOutput = level == message.Warning
		m.Log(log)
	}
}

// sampleWarning describes the problem of the first of some columns, and the remedy for all of them.
func sampleWarning(p plan.Plan, columns []columnar.Column) message.Message {
	name := columns[0].Name
	sample := columns[0].Sample

	m := sample.Warning
	if !lineage.Parse("", p.Select).Publishes(name) || mayBeCovered(p, name) {
		m = inference.Masked(sample)
	}
	m.Text = advice.Textf("column %s %s", name, m.Text)

	if len(columns) > 1 {
		var names []string
		for _, c := range columns {
			names = append(names, c.Name)
		}
		m.Text = advice.Textf("%d columns need the same fix (%s): %s", len(names), outcome.Abbreviate(names), m.Text)
	}

	if sample.Declare != nil && m.Fix.String() == "" {
		m = m.WithFix("use %s", typeFlags(columns, sample.DeclareOptions))
	} else if sample.Declare != nil {
		m = m.WithFix("%s, use %s", m.Fix, typeFlags(columns, sample.DeclareOptions))
	}
	if sample.OtherOptions != "" {
		m = m.WithFix("%s or %s", m.Fix, typeFlags(columns, sample.OtherOptions))
	}
	return m
}

// mayBeCovered reports whether a mask with another spelling may apply to a column with a converted name.
func mayBeCovered(p plan.Plan, name string) bool {
	isAlike := func(mask string) bool { return snake.Alike(mask, name) }
	return p.Source.ConvertsNames() && slices.ContainsFunc(lineage.Masks(p.Select), isAlike)
}

// typeFlags returns the flags that give each column the type that its sample suggests.
func typeFlags(columns []columnar.Column, options string) advice.Setting {
	var flags []string
	for _, c := range columns {
		flags = append(flags, format.TypeFlag(c.Name, *c.Sample.Declare, strings.Fields(options)...))
	}
	return advice.Verbatim(strings.Join(flags, " "))
}
