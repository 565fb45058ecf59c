package ui

import (
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// tableLines renders in at most `most` lines how many tables are done, and which are being read.
func (s Screen) tableLines(p *outcome.TableProgress, most int) []string {
	if most < 1 {
		return nil
	}
	lines := []string{Shorten(fmt.Sprintf("  %d of %s done", p.Done, Plural(int64(p.Total), "table", "tables")), s.Width-1)}
	g := Grid{Columns: []Column{{ShrinkOrder: 2, MinWidth: 10}, {Right: true}, {Right: true, ShrinkOrder: 1}}}
	for _, t := range p.Reading[:min(len(p.Reading), most-1)] {
		cells := newBarLine("", ShareRate{Share: t.Share}).cells
		g.Rows = append(g.Rows, []string{"  reading " + s.Sanitize(t.Table), cells[0], cells[1]})
	}
	g.Measure()
	g.Fit(s.Width - 1)
	for _, row := range g.Rows {
		lines = append(lines, Shorten(g.Line(row), s.Width-1))
	}
	return lines
}

// tableAttributes returns what a logged progress line says about the tables, which may be nil.
func tableAttributes(p *outcome.TableProgress) []any {
	if p == nil {
		return nil
	}
	var names []string
	for _, t := range p.Reading {
		names = append(names, t.Table)
	}
	return []any{"tables_done", p.Done, "tables", p.Total, "reading", strings.Join(names, ",")}
}
