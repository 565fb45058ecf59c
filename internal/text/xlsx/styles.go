package xlsx

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
)

// stylesPart is the only name under which styles are read. Another one would change the text of
// workbooks in which journals hold positions.
const stylesPart = "xl/styles.xml"

// noFormat is the format ID of a style that has none.
const noFormat = -1

// styles has the number format of each cell style.
type styles struct {
	formats   []numberFormat // by style
	formatIDs []int          // likewise
	custom    map[int]numberFormat
	lost      bool // the workbook refers to styles that it does not contain
}

func (s *styles) read(ctx context.Context, c *container) error {
	if part := c.parts[stylesPart]; part == nil || part.UncompressedSize64 == 0 {
		return nil
	}
	s.custom = map[int]numberFormat{}
	err := c.elements(ctx, stylesPart, func(e *scanner) error {
		return e.children(func() error {
			list := string(e.name)
			return e.children(func() error {
				return cmp.Or(s.add(list, e), e.skip())
			})
		})
	})

	for _, id := range s.formatIDs {
		n, isCustom := s.custom[id]
		if !isCustom {
			n = builtinFormat(id)
		}
		s.formats = append(s.formats, n)
	}
	return err
}

// add takes an entry of one of the part's lists into account.
func (s *styles) add(list string, e *scanner) error {
	isStyle := list == "cellXfs" && e.is("xf")
	isFormat := list == "numFmts" && e.is("numFmt")
	if !isStyle && !isFormat {
		return nil
	}
	id := noFormat
	if text := strings.TrimSpace(string(e.attribute("numFmtId"))); text != "" {
		var err error
		id, err = strconv.Atoi(text)
		if err != nil {
			return err
		}
	}
	if isStyle {
		s.formatIDs = append(s.formatIDs, id)
	} else if id != noFormat {
		s.custom[id] = parseFormat(cmp.Or(string(e.attribute("formatCode")), string(e.attribute("formatCode16"))))
	}
	return nil
}

// format returns the number format for the attribute s of a cell.
func (s *styles) format(style []byte) (numberFormat, error) {
	var i int
	var err error
	if len(style) > 0 {
		i, err = parseInt(style)
	}

	if i > 0 && s.lost {
		return numberFormat{}, errors.New("its style is missing")
	}
	if i < 0 || i >= len(s.formats) {
		return numberFormat{}, err
	}
	return s.formats[i], err
}
