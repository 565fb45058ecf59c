package schema

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
	"github.com/clinkctl/clinkctl/runstate"
)

// suggestedDecimal is the type that warnings suggest for numbers of unknown size.
const suggestedDecimal = "decimal(38,9)"

// textNumber is an output column that has a database's numbers as text, although the job has not asked for that.
type textNumber struct {
	name   string
	key    string // typemap.Numeric or typemap.Money
	isList bool
}

// textNumbers returns the output columns that have numbers as text, if the plan writes files.
func (r *resolution) textNumbers() (numbers []textNumber) {
	p := r.Plan
	if !p.Infer || len(fileSinks(p)) == 0 {
		return nil
	}
	types := r.sourceTypes()
	if types == nil {
		return nil
	}

	source, _ := p.Scope() // an invalid column is reported elsewhere
	for i, outputs := range lineage.Copies(p.Select, source.Columns) {
		c := source.Columns[i]
		key := types[c.Name].Number
		if key == "" || typemap.Element(c.Type).Kind != columnar.String || r.declares(c.Name) {
			continue
		}

		for _, name := range outputs {
			numbers = append(numbers, textNumber{name: name, key: key, isList: c.Type.Kind == columnar.List})
		}
	}
	return numbers
}

// isPlain reports whether each value of the column is just the digits of a number.
func (n textNumber) isPlain() bool { return n.key == typemap.Numeric && !n.isList }

// misleadsAt reports whether the readers of a sink's files get the column as text. In CSV a number is
// only its digits anyway, and a workbook gets number cells.
func (n textNumber) misleadsAt(s plan.Sink) bool {
	hasNumbers := n.isPlain() && (s.Format == "csv" || s.Format == textinput.Workbook)
	return !hasNumbers && !slices.Contains(s.PartitionBy, n.name)
}

// markNumbers tells the writers of files which strings are numbers.
func (r *resolution) markNumbers(numbers []textNumber) {
	r.Plan.Resolved.NumberText = nil
	for _, n := range numbers {
		if n.isPlain() {
			r.Plan.Resolved.NumberText = append(r.Plan.Resolved.NumberText, n.name)
		}
	}
}

// findNumberRisks adds a risk for each source type whose numbers some reader gets as text.
func (r *resolution) findNumberRisks(ctx context.Context, numbers []textNumber) {
	for _, key := range []string{typemap.Numeric, typemap.Money} {
		var names []string
		isNew := false
		for _, n := range numbers {
			if n.key != key || !slices.ContainsFunc(fileSinks(r.Plan), n.misleadsAt) {
				continue
			}

			wasText := func(c runstate.Column) bool {
				t, err := columnar.ParseType(c.Type)
				return c.Name == n.name && err == nil && typemap.Element(t).Kind == columnar.String
			}
			names = append(names, n.name)
			isNew = isNew || !r.appliedBefore(ctx, n.misleadsAt, wasText)
		}

		if len(names) > 0 {
			r.Risks = append(r.Risks, Risk{Message: r.numberWarning(key, names), IsNew: isNew})
		}
	}
}

// numberWarning describes the columns of one source type. It is the same for all tables of a job, so
// that they are reported together.
func (r *resolution) numberWarning(key string, columns []string) message.Message {
	subject := "numbers without a precision, or with one above 38,"
	if key == typemap.Money {
		subject = "amounts of type money"
	}

	where := ""
	if !isOneOfMany(r.Plan) {
		where = " (" + outcome.Abbreviate(columns) + ")"
	}

	return message.Warnf("number_as_text", "%s are exported as text%s, so readers cannot add them up, and sort 9 after 10", subject, where).
		WithFix("for decimals, use %s", advice.Verbatim(typemap.Flag(key, suggestedDecimal)))
}
