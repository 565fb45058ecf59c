package xlsx

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// maxListed is the most sheets that an error names.
const maxListed = 20

// workbook is an open file.
type workbook struct {
	*container
	index
	sheets  map[string]string // the paths of worksheets, by relationship ID
	strings []string          // shared strings, escaped
	styles  styles
}

// index is what the reader needs of the workbook part.
type index struct {
	Properties struct {
		Date1904 bool `xml:"date1904,attr"`
	} `xml:"workbookPr"`
	Calculation calculation `xml:"calcPr"`
	Entries     []struct {
		Name  string `xml:"name,attr"`
		ID    string `xml:"id,attr"`
		State string `xml:"state,attr"`
	} `xml:"sheets>sheet"`
}

// Convert implements textinput.Converter.
func (f sheetFormat) Convert(ctx context.Context, file io.Reader, size int64) (textinput.Converted, error) {
	if size > maxBytes {
		return textinput.Converted{}, tooLarge(maxBytes)
	}
	data := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead)) // so that it never grows
	if _, err := data.ReadFrom(io.LimitReader(file, size)); err != nil {
		return textinput.Converted{}, err
	}
	key := fmt.Sprintf("%x %t %q %s", sha256.Sum256(data.Bytes()), f.positional, f.merged, f.sheet)
	converted, err := f.cache.Get(key, func() (textinput.Converted, error) {
		s, err := readSheet(ctx, data.Bytes(), f.sheet)
		if s == nil {
			return textinput.Converted{}, err
		}
		return s.convert(f)
	})
	if err != nil && !errors.As(err, new(*format.DataError)) {
		err = refuse("the workbook is damaged ("+err.Error()+")", "fetch or export it again, or repair it in a spreadsheet program")
	}
	return converted, cmp.Or(ctx.Err(), err)
}

// readSheet reads the sheet that choose finds in a file. It returns nil if there is none.
func readSheet(ctx context.Context, file []byte, name string) (*sheet, error) {
	c, err := openContainer(file)
	if err != nil {
		return nil, err
	}
	w := &workbook{container: c, sheets: map[string]string{}}
	if err := w.follow(ctx, ""); err != nil {
		return nil, err
	}
	if err := w.styles.read(ctx, c); err != nil {
		return nil, err
	}
	part, err := w.choose(ctx, name)
	if err != nil || part == "" {
		return nil, err
	}
	s := &sheet{workbook: w}
	if err := s.read(ctx, part); err != nil {
		return nil, err
	}
	if s.hasTables {
		s.findTotalsRow(ctx, part)
	}
	return s, nil
}

// relationships visits those of a part, or of the package if from is empty.
func (w *workbook) relationships(ctx context.Context, from string, visit func(e xml.StartElement, kind, part string) error) error {
	dir, name := path.Split(from)
	return w.elements(ctx, dir+"_rels/"+name+".rels", func(_ *xml.Decoder, e xml.StartElement) error {
		target := attribute(e, "Target")
		part, absolute := strings.CutPrefix(target, "/")
		if !absolute {
			part = path.Join(dir, target)
		}
		return visit(e, path.Base(attribute(e, "Type")), part)
	})
}

// follow reads the parts that all sheets need, starting from a part or the package.
func (w *workbook) follow(ctx context.Context, from string) error {
	return w.relationships(ctx, from, func(e xml.StartElement, kind, part string) error {
		switch {
		case kind == "officeDocument" && from == "" && part != "" && len(w.sheets) == 0:
			if err := w.elements(ctx, part, w.readIndex); err != nil {
				return err
			}
			return w.follow(ctx, part)
		case kind == "sharedStrings" && w.strings == nil && w.parts[partKey(part)] != nil: // else a cell that needs one fails
			return w.elements(ctx, part, w.addString)
		case kind == "styles":
			w.styles.lost = w.parts[partKey(part)] == nil && w.parts[stylesPart] == nil
		case kind == "worksheet":
			w.sheets[attribute(e, "Id")] = part
		}
		return nil
	})
}

func (w *workbook) readIndex(d *xml.Decoder, root xml.StartElement) error {
	return d.DecodeElement(&w.index, &root)
}

func (w *workbook) addString(d *xml.Decoder, e xml.StartElement) error {
	if e.Name.Local != "si" {
		return nil
	}
	c, err := readContent(d)
	w.strings = append(w.strings, textField(c.value))
	return err
}

// choose returns the part of the named sheet or, by default, of the only visible one with data. It
// returns "" if all sheets are empty.
func (w *workbook) choose(ctx context.Context, name string) (string, error) {
	if len(w.sheets) == 0 {
		return "", refuse("the file has no worksheets", "check that it is a workbook")
	}
	for _, entry := range w.Entries {
		if part := w.sheets[entry.ID]; part != "" && name != "" && strings.EqualFold(name, entry.Name) {
			return part, nil
		}
	}
	// The chosen sheet is read again, and must not count twice.
	defer func(left int64) { w.left = left }(w.left)
	var labels, candidates []string
	hasData := false
	for _, entry := range w.Entries {
		part, label := w.sheets[entry.ID], strconv.Quote(entry.Name)
		if part == "" { // a chart
			continue
		}
		s := &sheet{workbook: w, firstOnly: true}
		if err := s.read(ctx, part); err != nil {
			return "", err
		}
		switch {
		case len(s.cells) == 0:
			label += " (empty)"
		case entry.State == "hidden" || entry.State == "veryHidden":
			label += " (hidden)"
		default:
			candidates = append(candidates, part)
		}
		labels = append(labels, label)
		hasData = hasData || len(s.cells) > 0
	}
	reason := fmt.Sprintf("the workbook has %d visible sheets with data", len(candidates))
	switch {
	case name != "":
		reason = fmt.Sprintf("the workbook has no sheet %q", name)
	case len(candidates) == 1:
		return candidates[0], nil
	case len(labels) == 0:
		return "", errors.New("its sheets are missing")
	case !hasData:
		return "", nil
	}
	if more := len(labels) - maxListed; more > 0 {
		labels = append(labels[:maxListed], fmt.Sprintf("and %d more", more))
	}
	return "", refuse(reason, "use %s to choose one of %s", advice.Key("source.xlsx.sheet"), strings.Join(labels, ", "))
}

func refuse(reason, fix string, args ...any) error {
	e := &format.DataError{Offset: format.Unplaced, Reason: advice.Plain(reason)}
	e.Advice = advice.Textf(fix, args...)
	return e
}
