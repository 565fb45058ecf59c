package ui

import (
	"strings"
	"testing"

	"github.com/rivo/uniseg"
)

func TestFitData(t *testing.T) {
	columns := []Column{{Header: "id", Right: true}, {Header: "city"}, {Header: "note"}}
	rows := [][]string{{"1", "東京都千代田区丸の内", "short"}, {"123456789012", "Oslo", strings.Repeat("long ", 30)}}

	for width, want := range map[int]string{
		40: `
          id  city          note
------------  ------------  ------------
           1  東京都千代..  short
123456789012  Oslo          long long ..
`,
		25: `
          id  city
------------  -----------
           1  東京都千..
123456789012  Oslo

note
-------------------------
short
long long long long lon..
`,
	} {
		if got := "\n" + FitData(columns, rows, width); got != want {
			t.Errorf("at width %d, got:%s\nwant:%s", width, got, want)
		}
	}

	for width := 12; width < 200; width++ {
		for line := range strings.Lines(FitData(columns, rows, width)) {
			if uniseg.StringWidth(line) > width {
				t.Errorf("at width %d, a line is too long: %s", width, line)
			}
		}
	}
}
