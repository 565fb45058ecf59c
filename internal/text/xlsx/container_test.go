package xlsx

import (
	"archive/zip"
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/spill"
)

// slackBytes is what even the smallest file may expand to.
var slackBytes = int(spill.MaxExpanded(0))

const dateRow = `<row><c s="1"><v>61</v></c></row>`

func TestNoFlippedBitChangesTheText(t *testing.T) {
	const want = format.BOM + "a\n1900-03-01\n"
	for _, method := range []uint16{zip.Store, zip.Deflate} {
		file := pack(t, parts(sharedRow+dateRow, "<si><t>a</t></si>"), method)
		if got, err := convert(t, file); got != want {
			t.Fatalf("got %q, %v", got, err)
		}
		for i := range file {
			damaged := bytes.Clone(file)
			damaged[i] ^= 1 << (i % 8)
			if got, err := convert(t, damaged); got != want && !errors.As(err, new(*format.DataError)) {
				t.Errorf("method %d, byte %d: got %q, %v", method, i, got, err)
			}
		}
	}
}

func TestUnusedSharedStringsMayBeMissing(t *testing.T) {
	book := parts(dateRow, "")
	delete(book, "xl/SharedStrings.xml")
	if got, err := convert(t, pack(t, book, zip.Deflate)); got != format.BOM+"1900-03-01\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestUnreadPartsDoNotCount(t *testing.T) {
	filler := strings.Repeat(" ", 2*slackBytes)
	book := parts(dateRow, "")
	book["xl/pivotCache/records.xml"] = filler
	book["xl/other.xml"] = "<worksheet>" + dateRow + filler + "</worksheet>"
	insert(book, "xl/workbook.xml", `<sheet name="H" state="hidden" r:id="b"/>`, "</sheets>")
	if got, err := convert(t, pack(t, book, zip.Deflate)); got != format.BOM+"1900-03-01\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestSearchForDataIsLimited(t *testing.T) {
	book := parts(dateRow, "")
	book["xl/other.xml"] = "<worksheet>" + strings.Repeat(" ", slackBytes/4) + "</worksheet>"
	insert(book, "xl/workbook.xml", strings.Repeat(`<sheet name="E" r:id="b"/>`, 100), "</sheets>")
	if _, err := convert(t, pack(t, book, zip.Deflate)); err == nil || !strings.Contains(err.Error(), "expands") {
		t.Errorf("got %v", err)
	}
}

func TestLongListOfSheetsIsCut(t *testing.T) {
	book := parts(dateRow, "")
	insert(book, "xl/workbook.xml", strings.Repeat(`<sheet name="T" r:id="a"/>`, 99), "</sheets>")
	if _, err := convert(t, pack(t, book, zip.Deflate)); err == nil || !strings.HasSuffix(err.Error(), `"T", and 80 more`) {
		t.Errorf("got %v", err)
	}
}

// Other lists and extensions have elements of the same names as those that are read.
func TestElementsCountOnlyInTheirPlace(t *testing.T) {
	book := parts(dateRow, "")
	insert(book, "xl/styles.xml", `<cellStyleXfs><xf/></cellStyleXfs><dxfs><dxf><numFmt numFmtId="14" formatCode="0"/></dxf></dxfs>`, "<cellXfs>")
	insert(book, "xl/workbook.xml", `<workbookPr date1904="1"/><extLst><ext><workbookPr/></ext></extLst>`, "</workbook>")
	if got, err := convert(t, pack(t, book, zip.Deflate)); got != format.BOM+"1904-03-02\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestPositions(t *testing.T) {
	for name, want := range map[string]string{"A1": "A1", "$z$9": "Z9", "AA10": "AA10", "XFD1048576": "XFD1048576",
		"XFE1": "", "A1048577": "", "A0": "", "A": "", "1": "", "AAAAAAAAAAAAAAAAAAAA1": ""} {
		if p, err := parsePosition([]byte(name)); (err != nil) != (want == "") || err == nil && p.String() != want {
			t.Errorf("%s: got %s, %v", name, p, err)
		}
	}
}
