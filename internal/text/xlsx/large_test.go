package xlsx

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// largeBook returns the parts of a workbook and its text. Column C is empty, and all of E is merged.
func largeBook(rows int) (book map[string]string, text string) {
	var sheet, shared, want strings.Builder
	random := rand.New(rand.NewPCG(1, 0))

	for row := 1; row <= rows; row++ {
		number := random.IntN(rows)
		filler := strings.Repeat("x", random.IntN(300))
		fmt.Fprintf(&shared, "<si><t>é &amp; %d</t></si>", row-1)
		fmt.Fprintf(&sheet, `<row r="%[1]d"><c r="A%[1]d"><v>%[1]d.25</v></c><c r="B%[1]d" t="s"><v>%[2]d</v></c>`, row, number)
		fmt.Fprintf(&sheet, `<c r="D%d" t="inlineStr"><is><t>%s,</t></is></c>`, row, filler)
		if row%1000 == 1 {
			fmt.Fprintf(&sheet, `<c t="str"><v>label %d</v></c>`, row)
		}
		sheet.WriteString("</row>\n")
		fmt.Fprintf(&want, "%d.25,é & %d,%s\\,,label 1\n", row, number, filler)
	}

	book = parts(sheet.String(), shared.String())
	insert(book, "xl/data.xml", fmt.Sprintf(`<mergeCell ref="E1:E%d"/>`, rows), "</worksheet>")
	return book, format.BOM + want.String()
}

// The file, its cells and its text are each too large for memory.
func TestLargeSheet(t *testing.T) {
	book, want := largeBook(30_000)
	if got, err := convert(t, pack(t, book, zip.Store)); err != nil || got != want {
		t.Errorf("got %d bytes, %v; want %d bytes", len(got), err, len(want))
	}
}

func TestDamageInPartThatIsReadAhead(t *testing.T) {
	book, _ := largeBook(6000)
	file := pack(t, book, zip.Store)

	for _, c := range []struct{ from, to, want string }{
		{"<v>2999.25<", "<v>2999.35<", `"xl/data.xml" has a wrong checksum`},
		{"2999.25</v>", "2999.25</w>", "cell A2999: XML syntax error on line 2999: element <v> closed by </w>"},
		{`"B2" t="s"`, `"B2" t="b"`, "cell B2: strconv.ParseBool"},
		{`<c r="A2999"`, `<c r="A1999"`, "cell A1999 is out of order"},
		{`r="A2"`, `r="A0"`, `"A0" is not a cell name`},
	} {
		damaged := bytes.Replace(file, []byte(c.from), []byte(c.to), 1)
		if _, err := convert(t, damaged); !errors.As(err, new(*format.DataError)) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestCanceledConversion(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	file := build(t, dateRow, "")
	_, err := sheetFormat{cache: &textinput.Cache{}}.Convert(ctx, bytes.NewReader(file), int64(len(file)), "")
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestShortDecimalsNeedNoRounding(t *testing.T) {
	const characters = "0000123456789.-"
	random := rand.New(rand.NewPCG(1, 0))

	for range 200_000 {
		stored := make([]byte, 1+random.IntN(19))
		for i := range stored {
			stored[i] = characters[random.IntN(len(characters))]
		}
		if !isShortDecimal(stored) || !bytes.Contains(stored, []byte(".")) {
			continue
		}

		v, err := strconv.ParseFloat(string(stored), 64)
		if rounded := appendDecimal(nil, v); err != nil || !bytes.Equal(rounded, stored) {
			t.Fatalf("%s is rounded to %s, %v", stored, rounded, err)
		}
	}
}

func BenchmarkConvert(b *testing.B) {
	book, _ := largeBook(100_000)
	file := pack(b, book, zip.Deflate)

	b.SetBytes(int64(len(book["xl/data.xml"])))
	for b.Loop() {
		if _, err := convert(b, file); err != nil {
			b.Fatal(err)
		}
	}
}
