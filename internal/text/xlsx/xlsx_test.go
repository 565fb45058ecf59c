package xlsx

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// parts returns those of a workbook with one sheet, in which style 1 is a date.
func parts(rows, shared string) map[string]string {
	const (
		main      = ` xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"`
		types     = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
		relations = `<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">`
	)
	return map[string]string{
		"_rels/.rels": relations + `<Relationship Type="` + types + `/officeDocument" Target="xl/workbook.xml"/></Relationships>`,
		"xl/_rels/workbook.xml.rels": relations + `<Relationship Id="a" Type="` + types + `/worksheet" Target="/xl/data.xml"/>` +
			`<Relationship Id="b" Type="` + types + `/worksheet" Target="other.xml"/>` +
			`<Relationship Type="` + types + `/styles" Target="styles.xml"/>` +
			`<Relationship Type="` + types + `/sharedStrings" Target="SharedStrings.xml"/></Relationships>`,
		"xl/workbook.xml":      `<workbook` + main + ` xmlns:r="` + types + `"><sheets><sheet name="S" r:id="a"/></sheets></workbook>`,
		"xl/styles.xml":        `<styleSheet` + main + `><cellXfs><xf/><xf numFmtId="14"/></cellXfs></styleSheet>`,
		"xl/SharedStrings.xml": "<sst>" + shared + "</sst>",
		"xl/data.xml":          "<worksheet><sheetData>" + rows + "</sheetData></worksheet>",
	}
}

// insert adds text to a part, before the first occurrence of another.
func insert(parts map[string]string, name, text, before string) {
	parts[name] = strings.Replace(parts[name], before, text+before, 1)
}

func pack(t testing.TB, parts map[string]string, method uint16) []byte {
	var file bytes.Buffer
	archive := zip.NewWriter(&file)
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		part, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: method})
		if err == nil {
			_, err = io.WriteString(part, parts[name])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func build(t testing.TB, rows, shared string) []byte {
	return pack(t, parts(rows, shared), zip.Deflate)
}

// convertAs returns the text of a file, and what else Convert knows.
func convertAs(t testing.TB, f sheetFormat, file []byte) (string, textinput.Converted, error) {
	f.cache = &textinput.Cache{}
	converted, err := f.Convert(t.Context(), bytes.NewReader(file), int64(len(file)), "")
	if err != nil {
		return "", converted, err
	}
	defer converted.Text.Close()

	text, err := io.ReadAll(converted.Text.From(0))
	return string(text), converted, err
}

func convert(t testing.TB, file []byte) (string, error) {
	text, _, err := convertAs(t, sheetFormat{}, file)
	return text, err
}

const (
	one       = "<c><v>1</v></c>"
	sharedRow = `<row><c t="s"><v>0</v></c></row>`
)

// TestText pins the converted text, in which journals hold positions.
func TestText(t *testing.T) {
	for name, c := range map[string]struct{ rows, shared, want string }{
		"no references": {"<row><c/>" + one + one + "</row><row/><row><c/><c/>" + one + "</row><row/>", "", "1,1\n\n,1\n"},
		"rich text":     {sharedRow, "<si><r><t>a </t></r> <r><t>b</t></r><rPh><t>c</t></rPh></si>", "a b\n"},
		"escapes":       {sharedRow, "<si><t>_x000D_\n,_x005F_x0041__xD83D__xDE00_</t></si>", `\r\n\,_x0041_😀` + "\n"},
		"formulas":      {`<row><c><f/><v>0</v></c><c t="str"><f/></c><c t="e"><f/><v>#REF!</v></c></row>`, "", `\=0,\?B1,\!#REF!` + "\n"},
		"prefixes":      {`<x:row xmlns:x="u"><x:c x:r='B1' t="inlineStr"><x:is><x:t>a</x:t></x:is></x:c></x:row>`, "", "a\n"},
		"CDATA":         {sharedRow, "<si><t>a<![CDATA[</t>&]]><!-- b -->&#99;</t></si>", "a</t>&c\n"},
		"hidden time":   {`<row><c s="1"><v>61</v></c></row><row><c s="1"><v>61.5</v></c></row>`, "", "1900-03-01\n1900-03-01 12:00:00\n"},
		"numeric text":  {sharedRow, "<si><t>1.10</t></si>", `\'1.10` + "\n"},
		"sums":          {"<row><c><f>SUM(A2:A3)</f><v>1</v></c><c><f>SUM(A$1:A1)</f><v>1</v></c><c><f>SUBTOTAL(109,T[n])</f><v>1</v></c></row>", "", `\+1,\=1,\+1` + "\n"},
		"noise":         {"<row><c><f/><v>0.100000000000023</v></c><c><v>0.100000000000023</v></c></row>", "", `\=0.1,0.100000000000023` + "\n"},
		"last cell":     {"<row>" + one + `</row><row><c r="XFD1048576"><v>2</v></c></row>`, "", "1," + strings.Repeat("\n", 1048575) + ",2\n"},
	} {
		if got, err := convert(t, build(t, c.rows, c.shared)); err != nil || got != format.BOM+c.want {
			t.Errorf("%s: got %.80q, %v; want %.80q", name, got, err, c.want)
		}
	}
}

func TestNumbers(t *testing.T) {
	for _, c := range []struct{ code, stored, want string }{
		{"General", "0.30000000000000004", "0.3"},
		{"General", "1.234567890123456E+15", "1234567890123456"},
		{"General", "12345678901234567890", "12345678901234567890"},
		{"0.00E+00", "1E-7", "0.0000001"},
		{"General", "1E+300", "1e+300"},
		{`0.0 "days"`, "2", "2"},
		{"0.00 USD", "2", "2"},
		{"[Red]General", "2", "2"},
		{`000\-00\-0000`, "12345678", "012-34-5678"},
		{"000", "12345", "12345"},
		{"000", "1.5", "1.5"},
		{"mmm", "1", "1900-01-01"},
		{"d/m/y", "0", `\!1900-01-00`},
		{"d/m/y", "60", `\!1900-02-29`},
		{"d/m/y", "20261130", `\!###`},
		{"YYYY-MM-DD HH:MM", "46356.99999999999", "2026-12-01 00:00:00"},
		{"mm:ss.0", "0", "00:00:00"},
		{"h:mm", "1", "24:00:00"},
		{"h:mm", "46356.5", "2026-11-30 12:00:00"},
		{"[mm]", "-100.5", "-2412:00:00"},
	} {
		if got := string(parseFormat(c.code).appendField(nil, []byte(c.stored), false)); got != c.want {
			t.Errorf("%s as %s: got %s, want %s", c.stored, c.code, got, c.want)
		}
	}
}

func TestNoise(t *testing.T) {
	for stored, want := range map[string]string{"-0.0999999999767169": "-0.1", "2.27318164292001E-14": "0", "-5.5511151231257827E-17": "0"} {
		if got := string(withoutNoise([]byte(stored))); got != want {
			t.Errorf("%s: got %s, want %s", stored, got, want)
		}
	}
	for _, exact := range []string{"0.333333333333333", "3.33333333333333E-13", "1E-12", "1.0000000001", "12345678901234567891", "NaN"} {
		if got := string(withoutNoise([]byte(exact))); got != exact {
			t.Errorf("%s became %s", exact, got)
		}
	}
	for _, base := range []float64{1e5, 1234567, 98765432, 999000001} {
		for cents := 1.0; cents < 20000; cents++ {
			for _, digits := range []int{15, 17} { // as LibreOffice and Excel save them
				stored := strconv.FormatFloat((base+cents)/100-base/100, 'g', digits, 64)
				if got := (numberFormat{}).appendField(nil, withoutNoise([]byte(stored)), false); !bytes.Equal(got, appendDecimal(nil, cents/100)) {
					t.Errorf("%s became %s", stored, got)
				}
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"compound":        {[]byte(compoundMagic), "encrypted or in the old .xls"},
		"truncated":       {build(t, "", "")[:500], "incomplete"},
		"unclosed row":    {build(t, "<row>"+one, ""), "damaged"},
		"missing string":  {build(t, sharedRow, ""), "cell A1: shared string"},
		"order":           {build(t, `<row r="2">`+one+`</row><row r="1">`+one+"</row>", ""), "A1 is out of order"},
		"ratio":           {build(t, strings.Repeat(" ", 2*slackBytes), ""), "expands"},
		"repeated string": {build(t, strings.Repeat(sharedRow, 5000), "<si><t>"+strings.Repeat("x", 1<<20)+"</t></si>"), "expands"},
		"sparse":          {build(t, "<row>"+strings.Repeat(one, 16384)+"</row>"+strings.Repeat("<row>"+one+"</row>", 5000), ""), "expands"},
	} {
		if _, err := convert(t, c.file); !errors.As(err, new(*format.DataError)) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
	if _, err := (sheetFormat{}).Convert(t.Context(), nil, maxBytes+1, ""); err == nil || !strings.Contains(err.Error(), "1GiB") {
		t.Errorf("oversized file: got %v", err)
	}
}

func FuzzSheet(f *testing.F) {
	f.Add(sharedRow+`<row r="3"><c r="B3" s="1"><v>1.5</v></c></row><mergeCell ref="A1:A3"/>`, "<si><t>a,\\n\n</t></si>")
	f.Fuzz(func(t *testing.T, rows, shared string) {
		if _, err := convert(t, build(t, rows, shared)); err != nil && !errors.As(err, new(*format.DataError)) {
			t.Errorf("not a data error: %v", err)
		}
		if got := textinput.UnescapeCell([]byte(textinput.EscapeCell(shared))); string(got) != shared {
			t.Errorf("%q was read back as %q", shared, got)
		}
	})
}
