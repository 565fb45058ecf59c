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

	at      position
	content content // of the cell at that position
	field   []byte  // reused for its field

	cells       cellLog
	usage       []columnUsage // by column
	merged      merges
	hasInstants bool // a cell's format says that it is in UTC
	hasTables   bool
	totalsRow   int32 // the last of its tables, or 0
	results
}

type columnUsage struct {
	hasValue bool
	decimals decimals
}

func (s *sheet) read(ctx context.Context, part string) error {
	s.merged.last = map[position]position{}
	s.results = results{stale: s.Calculation.isStale(), arrays: map[position]position{}, zeros: map[position]bool{}}
	walk := s.elements
	if s.firstOnly {
		walk = s.search
	}
	return walk(ctx, part, func(e *scanner) error {
		switch string(e.name) {
		case "row":
			s.at = position{row: s.at.row + 1}
			if number, err := strconv.ParseInt(string(e.attribute("r")), 10, 32); err == nil {
				s.at.row = int32(number)
			}
		case "c":
			return s.addCell(e)
		case "mergeCell":
			first, last := parseRange(string(e.attribute("ref")))
			if first.row > 0 {
				s.merged.last[first] = last
			}
		case "tablePart":
			s.hasTables = true
		}
		return nil
	})
}

func (s *sheet) addCell(e *scanner) (err error) {
	s.at.column++
	if name := e.attribute("r"); len(name) > 0 {
		s.at, err = parsePosition(name)
		if err != nil {
			return err
		}
	}

	c, err := s.readCell(e)
	if err != nil {
		return fmt.Errorf("cell %s: %w", s.at, err)
	}
	if len(c.field) == 0 {
		return nil
	}

	last := s.cells.last
	inOrder := s.at.row > last.row || s.at.row == last.row && s.at.column > last.column
	inRange := s.at.row >= 1 && s.at.row <= maxRows && s.at.column <= maxColumns
	if !inOrder || !inRange {
		return fmt.Errorf("cell %s is out of order or out of range", s.at)
	}

	s.currentColumn().hasValue = true
	if s.firstOnly {
		return io.EOF
	}
	s.cells.add(c)
	return nil
}

// readCell consumes the current cell.
func (s *sheet) readCell(e *scanner) (cell, error) {
	if err := s.content.read(e); err != nil {
		return cell{}, err
	}

	c, err := s.cell(&s.content)
	if err != nil {
		return cell{}, err
	}
	if !s.results.check(s.at, &s.content, c.field) {
		return cell{position: s.at, field: uncached(s.at)}, nil
	}
	return c, nil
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
