package xlsx

import (
	"archive/zip"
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

	"github.com/xuri/excelize/v2"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/advice"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/setting"
)

// Neither a workbook's decompressed parts nor a sheet's text may exceed maxBytes, or maxRatio times
// the file's size plus slackBytes.
const (
	maxBytes   = 1 << 30
	maxRatio   = 100
	slackBytes = 16 << 20
)

// compoundMagic starts a Compound File, the container of .xls files and of encrypted workbooks.
const compoundMagic = "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"

// workbook is an open file. Excelize reads its container, sheet list and styles, but not its cells:
// its row iterator omits their types and ignores XML errors, and its other API allocates every
// empty cell.
type workbook struct {
	file     *excelize.File
	limit    int64                // in bytes
	sheets   map[string]string    // the paths of worksheets, by relationship ID
	strings  []string             // shared strings, escaped
	formats  map[int]numberFormat // by style
	date1904 bool
	stale    bool // the writer asks for formulas to be calculated on opening
}

// Convert implements textinput.Converter.
func (f sheetFormat) Convert(ctx context.Context, file io.Reader, size int64) ([]byte, error) {
	w := &workbook{limit: min(maxBytes, maxRatio*size+slackBytes), sheets: map[string]string{}}
	if size > maxBytes {
		return nil, w.tooLarge()
	}
	data, err := io.ReadAll(io.LimitReader(file, size))
	if err != nil {
		return nil, err
	}
	key := fmt.Sprintf("%x %t %s", sha256.Sum256(data), f.positional, f.sheet)
	text, err := f.cache.Get(key, func() ([]byte, error) { return w.convert(ctx, data, f) })
	if err != nil && !errors.As(err, new(*format.DataError)) {
		err = refuse("the workbook is damaged ("+err.Error()+")", "open it in a spreadsheet program and save it again")
	}
	return text, cmp.Or(ctx.Err(), err)
}

func (w *workbook) convert(ctx context.Context, data []byte, f sheetFormat) (_ []byte, err error) {
	if err := w.checkContainer(data); err != nil {
		return nil, err
	}
	// With equal limits, excelize creates no temporary files and has nothing to close.
	w.file, err = excelize.OpenReader(bytes.NewReader(data), excelize.Options{UnzipSizeLimit: w.limit, UnzipXMLSizeLimit: w.limit})
	if err != nil {
		return nil, err
	}
	book := w.file.WorkBook
	w.date1904 = book.WorkbookPr != nil && book.WorkbookPr.Date1904
	w.stale = book.CalcPr != nil && book.CalcPr.FullCalcOnLoad != nil && *book.CalcPr.FullCalcOnLoad
	w.formats = numberFormats(w.file)
	if err := w.follow(ctx, ""); err != nil {
		return nil, err
	}
	part, err := w.choose(ctx, f.sheet)
	if err != nil || part == "" {
		return nil, err
	}
	s := &sheet{workbook: w}
	if err := s.read(ctx, part); err != nil {
		return nil, err
	}
	return s.text(f.positional)
}

// checkContainer refuses other formats and oversized workbooks without decompressing anything.
func (w *workbook) checkContainer(data []byte) error {
	if bytes.HasPrefix(data, []byte(compoundMagic)) {
		return refuse("the workbook is encrypted or in the old .xls format", "save it as .xlsx without a password")
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return refuse("the file is not an XLSX workbook, or is incomplete", "copy it again or, if it is text, use %s", advice.Flags("--from-format csv"))
	}
	left := uint64(w.limit)
	for _, part := range archive.File {
		if part.Name == "content.xml" || part.Name == "xl/workbook.bin" {
			return refuse("the workbook is in the .ods or .xlsb format", "save it as .xlsx")
		}
		if part.UncompressedSize64 > left { // package zip reads no more than this
			return w.tooLarge()
		}
		left -= part.UncompressedSize64
	}
	return nil
}

// follow finds the sheets and shared strings in the relationships of a part, or of the package if
// from is empty.
func (w *workbook) follow(ctx context.Context, from string) error {
	dir, name := path.Split(from)
	return w.elements(ctx, dir+"_rels/"+name+".rels", func(_ *xml.Decoder, e xml.StartElement) error {
		target := attribute(e, "Target")
		part, absolute := strings.CutPrefix(target, "/")
		if !absolute {
			part = path.Join(dir, target)
		}
		switch kind := path.Base(attribute(e, "Type")); {
		case kind == "officeDocument" && from == "" && part != "" && len(w.sheets) == 0:
			return w.follow(ctx, part)
		case kind == "sharedStrings" && w.strings == nil:
			return w.elements(ctx, part, w.addString)
		case kind == "worksheet":
			w.sheets[attribute(e, "Id")] = part
		}
		return nil
	})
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
	var labels, candidates []string
	hasData := false
	for _, entry := range w.file.WorkBook.Sheets.Sheet {
		part, label := w.sheets[entry.ID], strconv.Quote(entry.Name)
		if part == "" { // a chart
			continue
		}
		if name != "" && strings.EqualFold(name, entry.Name) {
			return part, nil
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
	return "", refuse(reason, "use %s to choose one of %s", advice.Key("source.xlsx.sheet"), strings.Join(labels, ", "))
}

// elements calls visit for each element of a part. visit may consume the element, and returns io.EOF
// to stop.
func (w *workbook) elements(ctx context.Context, part string, visit func(*xml.Decoder, xml.StartElement) error) error {
	var data []byte
	for name, content := range w.file.Pkg.Range {
		if strings.EqualFold(name.(string), part) {
			data, _ = content.([]byte)
		}
	}
	if len(data) == 0 {
		return fmt.Errorf("%q is missing", part)
	}
	d := xml.NewDecoder(stall.From(ctx).Reader(bytes.NewReader(data)))
	d.CharsetReader = w.file.CharsetReader
	for ctx.Err() == nil {
		token, err := d.Token()
		if e, ok := token.(xml.StartElement); ok {
			err = visit(d, e)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func attribute(e xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return a.Value
		}
	}
	return ""
}

func (w *workbook) tooLarge() error {
	return refuse(fmt.Sprintf("the workbook expands to more than %s, the limit for a file of its size", setting.Bytes(w.limit>>20<<20)),
		"save the sheet as CSV")
}

func refuse(reason, fix string, args ...any) error {
	e := &format.DataError{Offset: format.Unplaced, Reason: reason}
	e.Advice = advice.Attach(e, advice.Textf(fix, args...))
	return e
}
