package xlsx

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// maxListed is the most sheets that an error names.
const maxListed = 20

// workbook is an open file.
type workbook struct {
	*container
	index
	sheets  map[string]string // the paths of worksheets, by relationship ID
	strings sharedStrings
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
func (f sheetFormat) Convert(ctx context.Context, file io.Reader, size int64, tempDir string) (textinput.Converted, error) {
	if size > maxBytes {
		return textinput.Converted{}, tooLarge(maxBytes)
	}

	// An archive needs random access, and a copy cannot change after it is hashed.
	copied, hash := &spill.Buffer{Dir: tempDir}, sha256.New()
	defer copied.Close()
	if _, err := io.Copy(io.MultiWriter(copied, hash), io.LimitReader(file, size)); err != nil {
		return textinput.Converted{}, err
	}

	key := fmt.Sprintf("%x %t %q %s", hash.Sum(nil), f.positional, f.merged, f.sheet)
	converted, err := f.cache.Get(key, func() (textinput.Converted, error) {
		return f.convertSheet(ctx, copied, tempDir)
	})

	isTempFileError := errors.As(err, new(*fs.PathError))
	if err != nil && !isTempFileError && !errors.As(err, new(*format.DataError)) {
		err = refuse("the workbook is damaged ("+err.Error()+")", "fetch or export it again, or repair it in a spreadsheet program")
	}
	return converted, cmp.Or(ctx.Err(), err)
}

// convertSheet converts the sheet that choose finds in a file. If there is none, the text is empty.
func (f sheetFormat) convertSheet(ctx context.Context, file *spill.Buffer, tempDir string) (textinput.Converted, error) {
	w, err := openWorkbook(ctx, file)
	if err != nil {
		return textinput.Converted{}, err
	}
	part, err := w.choose(ctx, f.sheet)
	if err != nil {
		return textinput.Converted{}, err
	}
	if part == "" {
		return textinput.Converted{Text: &spill.Buffer{}}, nil
	}

	s := &sheet{workbook: w}
	s.cells.stored.Dir = tempDir
	defer s.cells.stored.Close()
	if err := s.read(ctx, part); err != nil {
		return textinput.Converted{}, err
	}
	if s.hasTables {
		s.findTotalsRow(ctx, part)
	}

	return s.convert(ctx, f, tempDir)
}

// openWorkbook reads the parts that all sheets need.
func openWorkbook(ctx context.Context, file *spill.Buffer) (*workbook, error) {
	c, err := openContainer(file)
	if err != nil {
		return nil, err
	}

	w := &workbook{container: c, sheets: map[string]string{}}
	if err := w.follow(ctx, ""); err != nil {
		return nil, err
	}
	return w, w.styles.read(ctx, c)
}

// relationships visits those of a part, or of the package if from is empty.
func (w *workbook) relationships(ctx context.Context, from string, visit func(e *scanner, kind, part string) error) error {
	dir, name := path.Split(from)
	return w.elements(ctx, dir+"_rels/"+name+".rels", func(e *scanner) error {
		target := string(e.attribute("Target"))
		part, absolute := strings.CutPrefix(target, "/")
		if !absolute {
			part = path.Join(dir, target)
		}
		return visit(e, path.Base(string(e.attribute("Type"))), part)
	})
}

// follow reads the parts that all sheets need, starting from a part or the package.
func (w *workbook) follow(ctx context.Context, from string) error {
	return w.relationships(ctx, from, func(e *scanner, kind, part string) error {
		switch {
		case kind == "officeDocument" && from == "" && part != "" && len(w.sheets) == 0:
			if err := w.elements(ctx, part, w.readIndex); err != nil {
				return err
			}
			return w.follow(ctx, part)
		case kind == "sharedStrings" && w.strings.len() == 0 && w.parts[partKey(part)] != nil: // else a cell that needs one fails
			return w.readStrings(ctx, part)
		case kind == "styles":
			w.styles.lost = w.parts[partKey(part)] == nil && w.parts[stylesPart] == nil
		case kind == "worksheet":
			w.sheets[string(e.attribute("Id"))] = part
		}
		return nil
	})
}

func (w *workbook) readIndex(root *scanner) error { return root.decode(&w.index) }

func (w *workbook) readStrings(ctx context.Context, part string) error {
	var c content
	return w.elements(ctx, part, func(e *scanner) error {
		if !e.is("si") {
			return nil
		}
		err := c.read(e)
		w.strings.add(c.value)
		return err
	})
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
		case s.isEmpty():
			label += " (empty)"
		case entry.State == "hidden" || entry.State == "veryHidden":
			label += " (hidden)"
		default:
			candidates = append(candidates, part)
		}
		labels = append(labels, label)
		hasData = hasData || !s.isEmpty()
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
