package xlsx

import (
	"archive/zip"
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format"
)

func TestUncalculatedFormulas(t *testing.T) {
	const (
		zero      = "<c><v>0</v></c>"
		array     = `<row><c><f t="array" ref="A1:B3">X</f>%s</c>` + zero + zero + "</row><row>" + zero + one + "</row><row><c/><c/>" + one + "</row><row>" + zero + "</row>"
		arrayRest = `,\?B1,0` + "\n" + `\?A2,1,` + "\n" + `\?A3,\?B3,1` + "\n0,,"
	)
	cases := []struct {
		rows, current, stale string
		warns                bool
	}{
		{rows: "<row><c><f/><v>0</v></c>" + zero + "</row>", current: `\=0,0`, stale: `\?A1,0`},
		{rows: `<row><c t="n"><f/><v>0.0</v></c><c s="1"><f/><v>0</v></c></row>`, current: `\=0,\!1900-01-00`, stale: `\?A1,\?B1`},
		{rows: `<row><c t="b"><f/><v>0</v></c><c t="str"><f/><v>0</v></c></row>`, current: `false,\'0`, stale: `\?A1,\?B1`},
		{rows: `<row>` + one + `<c t="str"><f/><v></v></c></row>`, current: "1", stale: `1,\?B1`},
		{rows: `<row><c t="s"><f/><v>0</v></c><c><f/><v>7</v></c></row>`, current: `a,\=7`, stale: `a,\=7`, warns: true},
		{rows: `<row><c><f t="shared" ref="A1:B1">X</f><v>7</v></c>` + zero + "</row>", current: `\=7,0`, stale: `\=7,0`, warns: true},
		{rows: fmt.Sprintf(array, "<v>0</v>"), current: `\=0,0,0` + "\n0,1,\n,,1\n0,,", stale: `\?A1` + arrayRest},
		{rows: fmt.Sprintf(array, "<v/>"), current: `\?A1` + arrayRest, stale: `\?A1` + arrayRest},
	}
	for calcPr, stale := range map[string]bool{
		``: false, `calcMode="manual"`: false, `calcOnSave="0"`: false, `fullCalcOnLoad="false" calcCompleted="1"`: false,
		`fullCalcOnLoad="1"`: true, `calcCompleted="0"`: true, `calcMode="manual" calcOnSave="0"`: true,
	} {
		for _, c := range cases {
			book := parts(c.rows, "<si><t>a</t></si>")
			insert(book, "xl/workbook.xml", "<calcPr "+calcPr+"/>", "</workbook>")
			file := pack(t, book, zip.Store)
			text, got, err := convertAs(t, sheetFormat{}, file)
			want := c.current
			if stale {
				want = c.stale
			}
			warned := len(got.Warnings) == 1 && strings.Contains(got.Warnings[0].String(), "cell A1 may be outdated")
			if err != nil || text != format.BOM+want+"\n" || warned != (stale && c.warns) {
				t.Errorf("%s with %s: got %q, %v, %v; want %q", c.rows, calcPr, text, got.Warnings, err, want)
			}
		}
	}
}
