package ui

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// fakeScreen emulates a terminal of unlimited height. It supports only the escapes that we
// write.
type fakeScreen struct {
	width    int
	lines    [][]rune
	row, col int
}

// show returns the screen's content after text is written.
func (f *fakeScreen) show(text string) (shown []string) {
	for text != "" {
		text = f.step(text)
	}
	for _, line := range f.lines {
		shown = append(shown, strings.TrimRight(string(line), " \x00"))
	}
	for len(shown) > 0 && shown[len(shown)-1] == "" {
		shown = shown[:len(shown)-1]
	}
	return shown
}

func (f *fakeScreen) step(text string) string {
	for len(f.lines) <= f.row {
		f.lines = append(f.lines, make([]rune, f.width))
	}
	var up int
	switch r := []rune(text)[0]; {
	case strings.HasPrefix(text, "\x1b[K"):
		clear(f.lines[f.row][f.col:])
		return text[3:]
	case strings.HasPrefix(text, "\x1b[J"):
		clear(f.lines[f.row][f.col:])
		f.lines = f.lines[:f.row+1]
		return text[3:]
	case r == '\x1b':
		digits, rest, ok := strings.Cut(text[2:], "A")
		for _, d := range digits {
			up = 10*up + int(d-'0')
		}
		if !ok || up < 1 || up > f.row {
			panic("an escape that this screen does not know: " + text)
		}
		f.row -= up
		return rest
	case r == '\r':
		f.col = 0
		return text[1:]
	case r == '\n': // the terminal adds a carriage return
		f.row, f.col = f.row+1, 0
		return text[1:]
	default:
		if f.col == f.width {
			f.row, f.col = f.row+1, 0
			return text
		}
		f.lines[f.row][f.col] = r
		f.col++
		return text[len(string(r)):]
	}
}

// A redraw replaces the previous lines, even if a narrower window has wrapped them.
func TestTerminalRedraws(t *testing.T) {
	var out bytes.Buffer
	line := &Terminal{out: &out}
	line.Draw([]string{"a long first line", "b", "c"})
	screen := &fakeScreen{width: 20}
	if diff := cmp.Diff([]string{"a long first line", "b", "c"}, screen.show(out.String())); diff != "" {
		t.Error(diff)
	}
	screen.width, screen.lines = 10, [][]rune{[]rune("a long fir"), []rune("st line   "), []rune("b         "), []rune("c         ")}
	out.Reset()
	line.Draw([]string{"d", "e"})
	if diff := cmp.Diff([]string{"d", "e"}, screen.show(out.String())); diff != "" {
		t.Error(diff)
	}
	out.Reset()
	line.Leave()
	if _, err := line.Write([]byte("next\n")); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff([]string{"d", "e", "next"}, screen.show(out.String())); diff != "" {
		t.Error(diff)
	}
}

func TestNamesOnAPlainTerminal(t *testing.T) {
	if got := (Screen{ASCII: true}).Sanitize("bücher"); got != "b?cher" {
		t.Errorf("without UTF-8 it is %q", got)
	}
	if got := (Screen{}).Sanitize("bücher\x1b[2J"); got != "bücher?[2J" {
		t.Errorf("with UTF-8 it is %q", got)
	}
}

func TestShorten(t *testing.T) {
	for _, c := range []struct {
		text  string
		width int
		want  string
	}{
		{"orders", 6, "orders"}, {"orders-nightly-eu", 10, "orde..y-eu"}, {"日本語の注文", 7, "日..文"}, {"abc", 2, ".."}, {"abc", 0, ""}, {"abcdef", 3, "a.."},
	} {
		if got := Shorten(c.text, c.width); got != c.want {
			t.Errorf("%q in %d columns is %q", c.text, c.width, got)
		}
	}
}
