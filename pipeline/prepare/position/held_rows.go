package position

import (
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// heldNotices says which committed rows the cursors leave for a later run, and why. Tables with the
// same reason share a notice. Rows behind an overdue transaction are a finding instead.
func heldNotices(all []*cursor) (notices []message.Message) {
	type group struct {
		reason advice.Text
		rows   int64
		tables []string
	}
	var groups []group
	add := func(c *cursor, rows int64, reason advice.Text) {
		i := slices.IndexFunc(groups, func(g group) bool { return g.reason.String() == reason.String() })
		if i < 0 {
			i = len(groups)
			groups = append(groups, group{reason: reason})
		}
		groups[i].rows += rows
		if c.Name != "" {
			groups[i].tables = append(groups[i].tables, c.Name)
		}
	}

	for _, c := range all {
		if c.held != nil && !c.held.Overdue {
			add(c, c.held.Rows, advice.Plain(c.held.Reason))
		}
		if c.recent > 0 {
			column := c.Plan.Source.Cursor
			add(c, c.recent, advice.Textf("a row waits until its %s is more than %s in the past (%s), so that no row that commits late is missed",
				column.Column, time.Duration(column.Lag), advice.Key("lag")))
		}
	}

	for _, g := range groups {
		rows := outcome.Count(g.rows, "row", "rows")
		if len(g.tables) > 0 {
			rows = fmt.Sprintf("%s of %s", rows, outcome.Abbreviate(g.tables))
		}
		notice := message.Notef("held_rows", "%s held back for a later run: %s", rows, g.reason)
		notices = append(notices, notice.AboutTables(g.tables...))
	}
	return notices
}
