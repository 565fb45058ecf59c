package export

import (
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
)

// warnOfNewRisks logs what readers will get wrong from this run on. Tables with the same risk share one warning.
func (o *opened) warnOfNewRisks() {
	var warnings []message.Message
	tables := map[string][]string{} // by the text of a warning

	for _, t := range o.tables {
		for _, risk := range t.risks.New() {
			text := risk.String()
			if tables[text] == nil {
				warnings = append(warnings, risk.AboutOutput())
			}
			tables[text] = append(tables[text], t.Name)
		}
	}

	for _, w := range warnings {
		w = w.AboutTables(tables[w.String()]...)
		if len(w.Tables) > 0 {
			w.Text = advice.Textf("%s: %s", bycause.TableNames(w.Tables), w.Text)
		}
		w.Log(o.Log)
	}
}
