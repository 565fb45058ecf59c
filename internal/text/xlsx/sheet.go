package xlsx

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// sheet is what has been read of a worksheet.
type sheet struct {
	*workbook
	firstOnly bool // stop at the first cell that is not empty

	// These are set by scan.
	merged    merges
	hasTables bool

	// These are set by addCell, which may run at the same time.
	at          position
	field       []byte // reused for the field of the cell at that position
	cells       cellLog
	usage       []columnUsage // by column
	hasInstants bool          // a cell's format says that it is in UTC
	results

	totalsRow int32 // the last of its tables, or 0
}

type columnUsage struct {
	hasValue bool
	decimals decimals
}

func (s *sheet) read(ctx context.Context, part string) error {
	s.merged.last = map[position]position{}
	s.results = results{stale: s.Calculation.isStale(), arrays: map[position]position{}, zeros: map[position]bool{}}

	if s.firstOnly {
		return s.search(ctx, part, s.scan(s.addCell))
	}
	return overlap(func(visit cellVisitor) error { return s.elements(ctx, part, s.scan(visit)) }, s.addCell)
}

// scan returns the visitor of the sheet's elements, which passes the cells to visit.
func (s *sheet) scan(visit cellVisitor) visitor {
	var at position
	var c content
	return func(e *scanner) (err error) {
		switch string(e.name) {
		case "row":
			at = position{row: at.row + 1}
			if number, err := strconv.ParseInt(string(e.attribute("r")), 10, 32); err == nil {
				at.row = int32(number)
			}
		case "c":
			at.column++
			if name := e.attribute("r"); len(name) > 0 {
				if at, err = parsePosition(name); err != nil {
					return err
				}
			}
			if err := c.read(e); err != nil {
				return fmt.Errorf("cell %s: %w", at, err)
			}
			return visit(at, &c)
		case "mergeCell":
			first, last := parseRange(string(e.attribute("ref")))
			if first.row > 0 {
				s.merged.last[first] = last
			}
		case "tablePart":
			s.hasTables = true
		}
		return nil
	}
}

// addCell logs a cell, unless it is empty.
func (s *sheet) addCell(at position, content *content) error {
	s.at = at
	c, err := s.cell(content)
	if err != nil {
		return fmt.Errorf("cell %s: %w", at, err)
	}
	if !s.results.check(at, content, c.field) {
		c = cell{position: at, field: uncached(at)}
	}
	if len(c.field) == 0 {
		return nil
	}

	last := s.cells.last
	inOrder := at.row > last.row || at.row == last.row && at.column > last.column
	inRange := at.row >= 1 && at.row <= maxRows && at.column <= maxColumns
	if !inOrder || !inRange {
		return fmt.Errorf("cell %s is out of order or out of range", at)
	}

	s.currentColumn().hasValue = true
	if s.firstOnly {
		return io.EOF
	}
	s.cells.add(c)
	return nil
}

// currentColumn returns the usage of the current cell's column. Those out of range share one.
func (s *sheet) currentColumn() *columnUsage {
	column := int(min(s.at.column, maxColumns+1))
	for len(s.usage) <= column {
		s.usage = append(s.usage, columnUsage{})
	}
	return &s.usage[column]
}

// isEmpty reports whether no cell has a value.
func (s *sheet) isEmpty() bool { return len(s.usage) == 0 }

// columns returns the columns that have a value or, if positional, all up to the last of those.
func (s *sheet) columns(positional bool) (columns []int32) {
	for column := 1; column < len(s.usage); column++ {
		if s.usage[column].hasValue || positional {
			columns = append(columns, int32(column))
		}
	}
	return columns
}

// findTotalsRow reads the tables of the sheet in a part. They only inform a warning, so damage is ignored.
func (s *sheet) findTotalsRow(ctx context.Context, part string) {
	_ = s.relationships(ctx, part, func(_ *scanner, kind, table string) error {
		if kind != "table" {
			return nil
		}
		return s.search(ctx, table, func(e *scanner) error {
			if string(e.attribute("totalsRowCount")) == "1" {
				_, last := parseRange(string(e.attribute("ref")))
				s.totalsRow = max(s.totalsRow, last.row)
			}
			return io.EOF
		})
	})
}

// convert returns the sheet's text, and what else is known about it.
func (s *sheet) convert(ctx context.Context, f sheetFormat, tempDir string) (textinput.Converted, error) {
	c := textinput.Converted{Text: &spill.Buffer{Dir: tempDir}, Revised: s.hasInstants}
	columns := s.columns(f.positional)
	for _, column := range columns {
		c.Places = append(c.Places, s.usage[column].decimals.usual())
	}

	lines := newLineWriter(s, columns, f.merged != mergedFirst, c.Text)
	cover := s.merged.cover()
	err := s.cells.replay(ctx, &s.strings, func(next cell) error {
		if cover.hides(next) {
			c.Revised = true
			return nil
		}
		return lines.add(next)
	})
	if err == nil {
		err = lines.finish()
	}
	if err != nil {
		c.Text.Close()
		return textinput.Converted{}, err
	}

	if lines.row > 0 && s.totalsRow > 0 {
		c.TotalsLine = int(lines.row - s.totalsRow + 1)
	}
	c.Warnings = s.warnings()
	if f.merged == "" {
		c.Warnings = append(c.Warnings, s.merged.warnings()...)
	}
	return c, nil
}
