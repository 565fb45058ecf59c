package xlsx

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"strconv"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

type cell struct {
	position
	field string
}

// sheet holds the cells that are not empty, in order.
type sheet struct {
	hasInstants bool // a cell's format says that it is in UTC

	*workbook
	firstOnly bool // stop at the first such cell
	at        position
	cells     []cell
	merged    merges
	decimals  map[int32]*decimals // by column
	hasTables bool
	totalsRow int32 // the last of its tables, or 0
	results
}

func (s *sheet) read(ctx context.Context, part string) error {
	s.merged.last, s.decimals = map[position]position{}, map[int32]*decimals{}
	s.results = results{stale: s.Calculation.isStale(), arrays: map[position]position{}, zeros: map[position]bool{}}
	walk := s.elements
	if s.firstOnly {
		walk = s.search
	}
	return walk(ctx, part, func(d *xml.Decoder, e xml.StartElement) error {
		switch e.Name.Local {
		case "row":
			s.at = position{row: s.at.row + 1}
			if number, err := strconv.ParseInt(attribute(e, "r"), 10, 32); err == nil {
				s.at.row = int32(number)
			}
		case "c":
			return s.addCell(d, e)
		case "mergeCell":
			first, last := parseRange(attribute(e, "ref"))
			if first.row > 0 {
				s.merged.last[first] = last
			}
		case "tablePart":
			s.hasTables = true
		}
		return nil
	})
}

func (s *sheet) addCell(d *xml.Decoder, e xml.StartElement) (err error) {
	s.at.column++
	if name := attribute(e, "r"); name != "" {
		s.at, err = parsePosition(name)
		if err != nil {
			return err
		}
	}
	field, err := s.readField(d, e)
	if err != nil {
		return fmt.Errorf("cell %s: %w", s.at, err)
	}
	if field == "" {
		return nil
	}
	last := position{row: 1}
	if n := len(s.cells); n > 0 {
		last = s.cells[n-1].position
	}
	inOrder := s.at.row > last.row || s.at.row == last.row && s.at.column > last.column
	if !inOrder || s.at.row > maxRows || s.at.column > maxColumns {
		return fmt.Errorf("cell %s is out of order or out of range", s.at)
	}
	s.cells = append(s.cells, cell{s.at, field})
	if s.firstOnly {
		return io.EOF
	}
	return nil
}

// readField consumes the current cell.
func (s *sheet) readField(d *xml.Decoder, e xml.StartElement) (string, error) {
	c, err := readContent(d)
	if err != nil {
		return "", err
	}
	field, err := s.field(e, c)
	return s.results.check(s.at, e, c, field), err
}

// columns returns the columns that have a value or, if positional, all up to the last of those.
func (s *sheet) columns(positional bool) (columns []int32) {
	var used [maxColumns + 1]bool
	var last int32
	for _, c := range s.cells {
		used[c.column] = true
		last = max(last, c.column)
	}
	for column := int32(1); column <= last; column++ {
		if used[column] || positional {
			columns = append(columns, column)
		}
	}
	return columns
}

// findTotalsRow reads the tables of the sheet in a part. They only inform a warning, so damage is ignored.
func (s *sheet) findTotalsRow(ctx context.Context, part string) {
	_ = s.relationships(ctx, part, func(_ xml.StartElement, kind, table string) error {
		if kind != "table" {
			return nil
		}
		return s.search(ctx, table, func(_ *xml.Decoder, e xml.StartElement) error {
			if attribute(e, "totalsRowCount") == "1" {
				_, last := parseRange(attribute(e, "ref"))
				s.totalsRow = max(s.totalsRow, last.row)
			}
			return io.EOF
		})
	})
}

// convert returns the sheet's text, and what else is known about it.
func (s *sheet) convert(f sheetFormat) (c textinput.Converted, err error) {
	columns := s.columns(f.positional)
	s.cells, c.Revised = s.merged.dropHidden(s.cells)
	c.Revised = c.Revised || s.hasInstants
	if n := len(s.cells); n > 0 && s.totalsRow > 0 {
		c.TotalsLine = int(s.cells[n-1].row - s.totalsRow + 1)
	}
	for _, column := range columns {
		c.Places = append(c.Places, s.decimals[column].usual())
	}
	c.Text, err = s.text(columns, f.merged != mergedFirst)
	c.Warnings = s.warnings()
	if f.merged == "" {
		c.Warnings = append(c.Warnings, s.merged.warnings()...)
	}
	return c, err
}

// text returns a line for each row up to the last one with a value. An empty row is a blank line.
func (s *sheet) text(columns []int32, repeatsMerged bool) ([]byte, error) {
	above := make([]cell, len(columns))     // each column's latest value
	arrayEnd := make([]int32, len(columns)) // the last row that an uncalculated array formula fills
	text := []byte(format.BOM)              // keeps the first cell from being taken for a file signature
	for row, cells := int32(1), s.cells; len(cells) > 0; row++ {
		for ; row < cells[0].row; row++ {
			text = append(text, '\n')
		}
		for i, column := range columns {
			at := position{row, column}
			if len(cells) > 0 && cells[0].position == at {
				above[i], cells = cells[0], cells[1:]
				last := s.arrays[at]
				for j := i; j < len(columns) && columns[j] <= last.column; j++ {
					arrayEnd[j] = last.row
				}
			}
			isRepeated := repeatsMerged && above[i].row < row && s.merged.last[above[i].position].row >= row
			if isRepeated && s.merged.repeated.row == 0 && isNumber(above[i].field) {
				s.merged.repeated = above[i].position
			}
			hasValue := above[i].row == row || isRepeated
			switch {
			case arrayEnd[i] >= row && (!hasValue || s.zeros[at]):
				text = append(text, uncached(at)...)
			case hasValue:
				text = append(text, above[i].field...)
			}
			text = append(text, ',')
			if int64(len(text)) > s.limit {
				return nil, tooLarge(s.limit)
			}
		}
		text[len(text)-1] = '\n'
	}
	return text, nil
}
