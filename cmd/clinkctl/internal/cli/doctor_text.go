package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
)

// checkWriter formats the checks of doctor.
type checkWriter struct {
	style    advice.Style
	detailed bool // list each table, instead of each cause
}

// write appends the checks of one section.
func (w checkWriter) write(text *strings.Builder, checks []doctorCheck) {
	for _, group := range bycause.Group(checks, w.keyOf) {
		if len(group) > 1 && !w.detailed {
			w.writeOne(text, w.summarize(group))
			continue
		}

		for _, c := range group {
			w.writeOne(text, c)
		}
		if script := w.remedyOf(group...).Script(); script != "" {
			fmt.Fprintln(text, "  "+ui.EscapeLines(script))
		}
	}
}

func (w checkWriter) writeOne(text *strings.Builder, c doctorCheck) {
	fmt.Fprintf(text, "  %-4s  %s\n", c.Status, strings.TrimSuffix(c.Name+": "+w.spell(c.Detail), ": "))
	if !c.Fix.IsZero() {
		fmt.Fprintln(text, "        fix:", w.spell(c.Fix))
	}
	if w.detailed && len(c.Tables) > bycause.Few {
		fmt.Fprintln(text, "        tables:", ui.EscapeLine(strings.Join(c.Tables, ", ")))
	}
}

func (w checkWriter) spell(text advice.Text) string { return ui.OneLine(text.In(w.style)) }

// keyOf groups the checks that have a remedy by its cause, and the others by their names and messages.
func (w checkWriter) keyOf(c doctorCheck) bycause.Key {
	if len(c.Tables) == 0 {
		return bycause.Key{}
	}
	if why := w.remedyOf(c).Cause; why != "" {
		return bycause.Key{Table: c.Tables[0], Kind: c.Status + string(why)}
	}
	return bycause.Key{Table: c.Tables[0], Kind: c.Status + c.Name, Text: c.Detail.String()}
}

// remedyOf returns the remedy that some checks name.
func (w checkWriter) remedyOf(checks ...doctorCheck) bycause.Remedy {
	var texts []advice.Text
	for _, c := range checks {
		texts = append(texts, c.Detail, c.Fix)
	}
	return bycause.RemedyOf(texts...)
}

// summarize returns one check that stands for several with the same cause.
func (w checkWriter) summarize(group []doctorCheck) doctorCheck {
	var tables []string
	for _, c := range group {
		tables = append(tables, c.Tables...)
	}

	sum := group[0]
	sum.Detail = advice.Plain(bycause.TableNames(tables) + ", which --verbose lists; for example, " + w.spell(sum.Detail))
	if fix := w.remedyOf(group...).Advice(w.style); fix != "" {
		sum.Fix = advice.Plain("for all of them, " + fix)
	} else if slices.ContainsFunc(group, func(c doctorCheck) bool { return c.Fix.String() != sum.Fix.String() }) {
		sum.Fix = advice.Plain("in that example, " + w.spell(sum.Fix))
	}
	return sum
}
