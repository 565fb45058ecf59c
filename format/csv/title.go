package csv

import (
	"bytes"
	"slices"
	"strings"
)

// titleMayBeData reports whether a row above the header is more than a blank row or a plain comment.
func (g grid) titleMayBeData() bool {
	return slices.ContainsFunc(g.rows[:g.title], func(r gridRow) bool {
		return r.filled() > 1 || r.filled() == 1 && !strings.HasPrefix(r.cells[0], "#")
	})
}

// splitsColumn reports whether g's only evidence of a title is a blank line in what plain reads as
// a single column. That line may be a NULL, and the rows below it lists such as "Drama|Comedy".
func (g grid) splitsColumn(plain grid, declared []string) bool {
	return g.titleMayBeData() && (g.title > 1 || !g.regular()) && len(g.rows[0].cells) == 1 &&
		fitting(plain.rows, 1) == len(plain.rows) &&
		g.header().matches(declared) == 0 && !g.typedBelow(g.header(), g.body())
}

// checkTitle warns about a skipped title that declared columns do not confirm, because a header with
// unnamed fields, or a short table above a wider one, looks the same.
func (d *detection) checkTitle() {
	g := d.grid
	if header := g.header(); g.titleMayBeData() && header.matches(d.Columns) == 0 {
		d.warn("skipping %s as a title above the header %.60q; %s if that is data, or declare the columns to confirm",
			count(g.titleLines(), "line"), bytes.TrimSpace(g.text[header.start:header.end]), set("skip: 0"))
	}
}
