package xlsx

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// failer is a *testing.T or a *rapid.T.
type failer interface{ Fatal(...any) }

func writerOf(t failer, options map[string]any) sheetFormat {
	f, err := Kind().New(options)
	if err != nil {
		t.Fatal(err)
	}
	return f.(sheetFormat)
}

func write(t failer, options map[string]any, schema *columnar.Schema, parts ...*columnar.Batch) []byte {
	file, err := formattest.Encode(writerOf(t, options), format.Target{Schema: schema}, parts...)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// writtenSheet is a sheet as encoding/xml reads it.
type writtenSheet struct {
	Pane struct {
		State string `xml:"state,attr"`
	} `xml:"sheetViews>sheetView>pane"`
	Columns []struct {
		Width int `xml:"width,attr"`
	} `xml:"cols>col"`
	Rows []struct {
		Cells []struct {
			Name   string `xml:"r,attr"`
			Type   string `xml:"t,attr"`
			Number string `xml:"v"`
			Text   string `xml:"is>t"`
		} `xml:"c"`
	} `xml:"sheetData>row"`
}

func parseWritten(t failer, file []byte) (s writtenSheet) {
	archive, err := zip.NewReader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	content, err := fs.ReadFile(archive, sheetPart)
	if err != nil {
		t.Fatal(err)
	}
	if err := xml.Unmarshal(content, &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestWrittenCells(t *testing.T) {
	const text = "text" // the value stays as it is given
	for _, c := range []struct{ column, value, want string }{
		{"int64", "-999999999999999", "-999999999999999"},
		{"int64", "1000000000000000", text},
		{"uint64", "18446744073709551615", text},
		{"decimal(38,9)", "123456.500000000", "123456.500000000"},
		{"decimal(38,9)", "1234567.123456789", text},
		{"decimal(38,20)", "0.00000123456789012345", "0.00000123456789012345"},
		{"decimal(38,20)", "0.00001234567890123456", text},
		{"numeric", "-129.75", "-129.75"},
		{"numeric", "3.3333333333333333", text},
		{"numeric", "0." + strings.Repeat("0", 400) + "1", text},
		{"numeric", "NaN", text},
		{"numeric", "$1.00", text},
		{"numeric", "", text},
		{"float64", "0.30000000000000004", "0.30000000000000004"},
		{"float32", "0.1", "0.1"},
		{"float64", "NaN", text},
		{"float32", "-Infinity", text},
		{"float64", "5e-324", text},
		{"float64", "1.7e+308", text},
		{"bool", "true", "1"},
		{"date", "1900-03-01", "61"},
		{"date", "1900-02-28", text},
		{"date", "9999-12-31", "2958465"},
		{"time", "00:00:00", "0"},
		{"time_ns", "18:00:00", "0.75"},
		{"time", "18:00:00.000001", "0.7500000000115741"},
		{"timestamp", "1900-03-01 12:00:00", "61.5"},
		{"timestamp", "1900-02-28 23:59:59", text},
		{"timestamp", "1960-01-01 00:00:00.000100", "21916.000000001157"},
		{"timestamp", "9999-12-31 23:59:59.999999", text},
		{"timestamptz", "2026-11-30 07:00:00-05:00", "46356.5"},
		{"timestamptz_ns", "2026-11-30 12:00:00.000000001Z", text},
		{"string", "=1+1", text},
		{"string", "007", text},
		{"string", " a\r\n<b> & \"c\"\t", text},
		{"string", strings.Repeat("é", maxCellUnits), text},
		{"uuid", "c81d4fae-7dec-11d0-a765-00a0c91e6bf6", text},
		{"binary", "AP8=", text},
		{"json", `{"a": 1}`, text},
		{"list<float64>", `[1,"NaN",null]`, text},
	} {
		schema := formattest.ParseSchema("v:" + strings.Replace(c.column, "numeric", "string", 1))
		if c.column == "numeric" {
			schema.Columns[0].Native.Number = true
		}

		got := parseWritten(t, write(t, nil, schema, formattest.Of(schema, []string{c.value}))).Rows[1].Cells[0]
		isRight := got.Number == c.want
		if c.want == text {
			isRight = got.Type == "inlineStr" && got.Text == c.value
		}
		if !isRight {
			t.Errorf("%s %.40q: got %.80v, want %s", c.column, c.value, got, c.want)
		}
	}
}

// convertWritten returns the lines of a written workbook as a source reads them.
func convertWritten(t *testing.T, file []byte) string {
	text, err := convert(t, file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimPrefix(text, format.BOM)
}

func TestSerialsKeepMicroseconds(t *testing.T) {
	const year2079 = 1 << 16 // in days

	rapid.Check(t, func(r *rapid.T) {
		micros := rapid.Int64Range(0, year2079*dayMicros-1).Draw(r, "micros")
		days, isExact := serialOf(micros)

		exact := new(big.Rat).SetFloat64(days)
		got := exact.Mul(exact, big.NewRat(dayMicros, 1)).FloatString(0)
		if !isExact || got != strconv.FormatInt(micros, 10) {
			r.Errorf("%d became %s (exact: %t)", micros, got, isExact)
		}
	})
}

func TestTextReadsBack(t *testing.T) {
	pieces := rapid.SampledFrom([]string{"_", "x", "_x0041", "_x1", "_x005F_", "_xd83d", "\x00", "\x01", "\r", "\n", " ", "\uffff", "\ufffd", "😀", "&", "]]>", rowEnd})
	schema := formattest.ParseSchema("v:string")

	rapid.Check(t, func(r *rapid.T) {
		value := strings.Join(rapid.SliceOfN(pieces, 1, 8).Draw(r, "pieces"), "")
		got := convertWritten(t, write(r, nil, schema, formattest.Of(schema, []string{value})))
		if want := "v\n" + textinput.EscapeCell(value) + "\n"; got != want {
			r.Fatalf("got %q, want %q", got, want)
		}
	})
}

func TestAnyBatchGivesAValidSheet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		schema := formattest.Schema().Draw(t, "schema")
		b := formattest.Batch(schema).Draw(t, "batch")

		file := write(t, nil, schema, b, b)
		if rows := len(parseWritten(t, file).Rows); rows != 1+2*b.Rows {
			t.Fatalf("got %d rows, want a header and twice %d", rows, b.Rows)
		}
		if !bytes.Equal(file, write(t, nil, schema, b, b)) {
			t.Fatal("the same rows gave other bytes")
		}
	})
}

func TestSheetLayout(t *testing.T) {
	schema := formattest.ParseSchema("id:int64 a_rather_long_name:string wide:string long:string at:timestamp")
	first := formattest.Of(schema, []string{"1", "", strings.Repeat("漢", 10), strings.Repeat("x", 500), "NULL"})
	second := formattest.Of(schema, []string{"NULL", "NULL", "NULL", "NULL", "NULL"}, []string{"3", "NULL", "c", "NULL", "NULL"})
	s := parseWritten(t, write(t, nil, schema, formattest.Of(schema), first, second))

	var cells []string
	for _, row := range s.Rows {
		for _, c := range row.Cells {
			cells = append(cells, c.Name)
		}
	}
	if got, want := strings.Join(cells, " "), "A1 B1 C1 D1 E1 A2 B2 C2 D2 A4 C4"; got != want {
		t.Errorf("got the cells %s, want %s", got, want)
	}
	if got, want := fmt.Sprint(s.Pane, s.Columns), "{frozen} [{12} {21} {23} {60} {26}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	s = parseWritten(t, write(t, map[string]any{"header": false}, schema, first))
	if len(s.Rows) != 1 || s.Pane.State != "" {
		t.Errorf("without a header: got %d rows and the pane %q", len(s.Rows), s.Pane.State)
	}
}

func TestEmptyWorkbooks(t *testing.T) {
	if got := convertWritten(t, write(t, nil, formattest.ParseSchema("a:int64 b:date"))); got != "a,b\n" {
		t.Errorf("without rows: got %q", got)
	}
	if got := convertWritten(t, write(t, nil, nil)); got != "" {
		t.Errorf("without columns: got %q", got)
	}
}

func TestUnwritableValues(t *testing.T) {
	schema := formattest.ParseSchema("id:int64 v:string")
	for value, want := range map[string]string{
		strings.Repeat("😀", maxCellUnits/2+1): "has 32768 characters",
		"\xff":                                "is not valid UTF-8",
	} {
		rows := formattest.Of(schema, []string{"1", "a"}, []string{"2", value})
		_, err := formattest.Encode(writerOf(t, nil), format.Target{Schema: schema}, rows)

		got, ok := errors.AsType[*format.DataError](err)
		if !ok || got.Row != 2 || got.Column != "v" || !strings.Contains(got.Reason.String(), want) {
			t.Errorf("got %v, want %q at row 2 of v", err, want)
		}
	}
}

func TestColumnLimit(t *testing.T) {
	schema := &columnar.Schema{}
	for i := range maxColumns + 1 {
		schema.Columns = append(schema.Columns, columnar.Column{Name: strconv.Itoa(i), Type: columnar.Type{Kind: columnar.Bool}})
	}
	if _, err := writerOf(t, nil).NewEncoder(io.Discard, format.Target{Schema: schema}); err == nil {
		t.Error("too many columns are accepted")
	}

	schema.Columns = schema.Columns[:maxColumns]
	if last := parseWritten(t, write(t, nil, schema)).Rows[0].Cells[maxColumns-1].Name; last != "XFD1" {
		t.Errorf("the last cell is %s, want XFD1", last)
	}
}

func TestSheetLimits(t *testing.T) {
	schema := formattest.ParseSchema("v:bool")
	row := formattest.Of(schema, []string{"true"})

	// Each of these leaves room for exactly one more row.
	for want, fill := range map[string]func(*encoder){
		"at most 1048576 rows": func(e *encoder) { e.rows = maxRows - 1 },
		"4 GiB":                func(e *encoder) { e.bytesLeft = int64(len(`<row r="3"><c r="A3" s="0" t="b"><v>1</v></c></row>`)) },
	} {
		e, err := writerOf(t, nil).NewEncoder(io.Discard, format.Target{Schema: schema})
		if err != nil {
			t.Fatal(err)
		}
		if err := format.Encode(e, row); err != nil {
			t.Fatal(err)
		}

		fill(e.(*encoder))
		if err := format.Encode(e, row); err != nil {
			t.Errorf("the last row that fits: %v", err)
		}
		if err := format.Encode(e, row); !errors.As(err, new(*format.DataError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a data error with %q", err, want)
		}
	}
}

func TestSheetNames(t *testing.T) {
	for _, name := range []string{"a/b", "[a]", "'a", "history", "a\nb", strings.Repeat("😀", 16)} {
		if _, err := writerOf(t, map[string]any{"sheet": name}).NewEncoder(io.Discard, format.Target{}); err == nil {
			t.Errorf("%q is accepted", name)
		}
	}

	const name = `R&D "Q4" <é>`
	file := write(t, map[string]any{"sheet": name}, formattest.ParseSchema("a:int64"))
	if text, _, err := convertAs(t, sheetFormat{sheet: name}, file); err != nil || text != format.BOM+"a\n" {
		t.Errorf("the sheet %s cannot be read: %v", name, err)
	}
}

// Rows reach the file as they are appended, and a part's size predicts how much they add to it.
func TestPartsAreStreamed(t *testing.T) {
	table := formattest.Tables()[0]
	var file bytes.Buffer
	e, err := writerOf(t, nil).NewEncoder(&file, format.Target{Schema: table.Schema})
	if err != nil {
		t.Fatal(err)
	}
	if err := format.Encode(e, table.Batch); err != nil {
		t.Fatal(err)
	}

	p := e.NewPart()
	if err := errors.Join(p.Encode(table.Batch), p.End()); err != nil {
		t.Fatal(err)
	}
	before, predicted := file.Len(), int(p.Size())
	if err := e.Append(p); err != nil {
		t.Fatal(err)
	}

	if added := file.Len() - before; added < predicted*9/10 || added > predicted*21/20 {
		t.Errorf("the part added %d bytes, but its size is %d", added, predicted)
	}
}

type failingFile struct{ err error }

func (f failingFile) ReadAt([]byte, int64) (int, error) { return 0, f.err }

func TestReadWritten(t *testing.T) {
	schema := formattest.ParseSchema("a:string b:string")
	values := [][]string{{rowEnd, "1"}, {"NULL", "NULL"}, {"", "NULL"}, {"NULL", ""}, {rowEnd, "1"}}
	file := write(t, nil, schema, formattest.Of(schema, values...))

	var rows []string
	read := func(file io.ReaderAt, size int) error {
		return writerOf(t, nil).ReadWritten(t.Context(), file, int64(size), func(row []byte) { rows = append(rows, string(row)) })
	}
	if err := read(bytes.NewReader(file), len(file)); err != nil || len(rows) != len(values) {
		t.Fatalf("got %q, %v", rows, err)
	}
	if distinct := slices.Compact(slices.Sorted(slices.Values(rows))); rows[0] != rows[4] || len(distinct) != 4 {
		t.Errorf("only the first and the last row should be equal: %q", rows)
	}

	if err := read(bytes.NewReader(file), len(file)-30); !errors.As(err, new(*format.DataError)) {
		t.Errorf("a truncated file gives %v, want a data error", err)
	}
	if err := read(failingFile{fs.ErrPermission}, len(file)); err != fs.ErrPermission {
		t.Errorf("an unreadable file gives %v, want its own error", err)
	}
}

func BenchmarkEncode(b *testing.B) { formattest.BenchmarkEncode(b, writerOf(b, nil)) }
