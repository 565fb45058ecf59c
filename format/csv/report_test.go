package csv

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// suggested returns the first value that a warning suggests for an option, or "". Like a source, it
// samples only both ends of a long text.
func suggested(t *testing.T, text, option string, options map[string]any) string {
	t.Helper()
	f, err := New(options)
	if err != nil {
		t.Fatal(err)
	}
	const detectionBytes = 64 << 10
	s := textinput.Sample{Start: []byte(text), Whole: true, End: []byte(text)}
	if len(text) > detectionBytes {
		s = textinput.Sample{Start: s.Start[:detectionBytes], End: s.End[len(text)-4096:]}
	}
	m := regexp.MustCompile(`\b` + option + `: ([^}]+)`).FindStringSubmatch(findings(f.Detect(s)))
	if m == nil {
		return ""
	}
	return m[1]
}

func TestFooterByShape(t *testing.T) {
	const sales = "region,eur\nNorth,10\nSouth,20\n"
	long := "name,id,eur\n"
	for i := range 10_000 {
		long += fmt.Sprintf("n%d,%d,%d.50\n", i, i*i, i%90)
	}
	for text, want := range map[string]string{
		sales + "Total,30\nSource: ledger,\n":                               "2",
		sales + ",30\n":                                                     "1",
		sales + "East,7\nAll regions,37\n":                                  "1",
		sales + "South Total,30\n":                                          "1",
		sales + "East,5\nSumme,35\n":                                        "1",
		sales + "Inland Total,30\nEast,5\nWest,6\nCoast Total,11\n":         "1",
		sales + ",\nProvisional,\n\n":                                       "3",
		sales + "* estimated,\nAnn,\n":                                      "",
		sales + "\n(2 rows)\n":                                              "1",
		"ort;eur\nA;1.000,50\nB;2,25\nC;3,00\nGesamt;1.005,75\n":            "1",
		"ort;eur\nA;10,50\nB;2,25\nC;3,00\nGesamt;15,75\n":                  "1",
		"a,usd\nx,\"$1,000\"\ny,$250\nz,$5\nall,\"$1,255\"\n":               "1",
		"a,n\nx,1001\ny,2502\nz,503\nall,4007\n":                            "1",
		"id,name\n1,Ann\n2,Bob\nend,\n":                                     "",
		"a,n\nx,5\ny,17\nz,9\nTotal,31\nAverage,10.33\n":                    "2",
		"a,b,n\nx,1,5\ny,1,17\nz,2,9\n,Net,31\n,Tax,3.1\n,Gross,34.1\n":     "3",
		"id\n1\n2\n(2 rows)\n":                                              "1",
		long + "Summe,,450000\n":                                            "1",
		long:                                                                "",
		"day,n\n" + strings.Repeat("2026-01-02,7\n", 9) + "unknown,14\n":    "",
		sales + "East,30\n":                                                 "",
		sales + "Mary Ann,\n":                                               "",
		"id,n\n1,1\n2,2\n3,3\n":                                             "",
		"id,n\n1,5\n2,6\n3,7\n4,18\n":                                       "",
		"id,name\n1,Ann\n2,Bob\n3,\n":                                       "",
		"kind,n\na,5\nb,6\nc,7\na,18\n":                                     "",
		"film,year\nAlien,1979\nHeat,1995\nTotal Recall,1990\n":             "",
		"note\nfirst\nsecond: a longer line than any of the earlier ones\n": "",
	} {
		if got := suggested(t, text, "skip_footer", nil); got != want {
			t.Errorf("%q: skip_footer is %q, want %q", text[max(0, len(text)-80):], got, want)
		}
	}
}

func TestSubtotalIsRefusedWithoutFooter(t *testing.T) {
	const text = "region,eur\nNorth,10\nSouth,20\nInland Total,30\nEast,5\nWest,6\nCoast Total,11\n"
	if got := detect(t, options{"skip_footer": 1}, text).Refusal; got == nil || got.Line != 4 {
		t.Errorf("got the refusal %v, want one of line 4", got)
	}
}

func TestSuggestedHeader(t *testing.T) {
	const years = "Sales,,\nThousands,,\nregion,2024,2025\nNorth,1,2\nSouth,3,4\n"
	for text, want := range map[string]string{
		years: "2",
		"Sales\nThousands\nregion,2024,2025\nNorth,1,2\nSouth,3,4\n":     "2",
		"Sales,,\nPeriod,January,\n,,\nid,day,eur\n1,Mon,5\n2,Tue,6\n":   "3",
		"Sales,,\nThousands,,\n,2024,2025\nNorth,1,2\nSouth,3,4\n":       "2",
		"Sales,,\nregion,2026-01-31,2026-02-28\nNorth,1,2\nSouth,3,4\n":  "1, header: true",
		"Sales,,\nNorth,1.5,2\nSouth,3,4\n":                              "1, header: false",
		"Report,Sales\nDate,2026-11-30\n\nitem,eur\na,5\nb,7\n":          "3",
		"Vendors,\nname,city\nAnn,Oslo\n":                                "1",
		",name\n0,Ann\n1,Bob\n":                                          "",
		"name,city,\nAnn,Oslo,x\nBob,Bern,y\n":                           "",
		"id,name,,,,\n1,Ann,,,,\n2,Bob,,,,\n":                            "",
		"region,0-14,15-64,65+,2023/24\nNorth,1,2,3,4\nSouth,5,6,7,80\n": "",
	} {
		if got := suggested(t, text, "skip", nil); got != want {
			t.Errorf("%q: skip is %q, want %q", text, got, want)
		}
	}
	if got := suggested(t, years, "skip", map[string]any{"skip": 1}); got != "2" {
		t.Errorf("below a skipped line, skip is %q", got)
	}
	if got := suggested(t, years, "skip", map[string]any{"header": true}); got != "" {
		t.Errorf("for a confirmed header, skip is %q", got)
	}
}

func TestTotalAboveItsRecords(t *testing.T) {
	if got := suggested(t, "a,n\nTotal,51\nv,8\nw,12\nx,5\ny,17\nz,9\n", "skip_footer", nil); got != "0" {
		t.Errorf("the warning offers skip_footer: %q", got)
	}
}

// No suggested footer may reach up to a subtotal, however few records the last group has.
func TestFooterKeepsTheLastGroup(t *testing.T) {
	for _, item := range []struct{ header, record, total string }{{"", "", ""}, {"item,", "pen,", ","}} {
		for records := 1; records <= 5; records++ {
			for grandTotals := range 2 {
				text := fmt.Sprintf("region,%seur\nEast,%[2]s10\nEast,%[2]s27\nEast,%[2]s31\nEast Total,%s68\n", item.header, item.record, item.total)
				sum := 0
				for i := range records {
					text += fmt.Sprintf("West,%s%d\n", item.record, 5+7*i*i)
					sum += 5 + 7*i*i
				}
				text += fmt.Sprintf("West Total,%s%d\n", item.total, sum)
				text += strings.Repeat(fmt.Sprintf("Grand Total,%s%d\n", item.total, 68+sum), grandTotals)
				got := suggested(t, text, "skip_footer", nil)
				if lines, err := strconv.Atoi(got); err != nil || lines > 1+grandTotals {
					t.Errorf("skip_footer is %q for\n%s", got, text)
				}
			}
		}
	}
}
