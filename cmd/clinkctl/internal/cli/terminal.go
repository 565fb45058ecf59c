package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/term"
)

// terminal writes log lines above a live area that is redrawn in place. Between writes the
// cursor rests at the start of that area, so resizing the window does not corrupt the display.
type terminal struct {
	getenv func(string) string
	out    io.Writer

	mu    sync.Mutex
	lines []string // the live area
	ended bool     // drawing is disabled
}

// Write writes one or more complete lines above the live area.
func (t *terminal) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.lines) == 0 || t.ended {
		return t.out.Write(p)
	}
	if _, err := io.WriteString(t.out, eraseBelow+string(p)+redrawSequence(t.lines)); err != nil {
		return 0, err
	}
	return len(p), nil
}

const eraseBelow = "\r\x1b[J"

// draw replaces the live area with lines, which must fit the window. nil clears it.
func (t *terminal) draw(lines []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.show(lines)
}

func (t *terminal) show(lines []string) {
	switch {
	case t.ended:
	case len(lines) > 0:
		_, _ = io.WriteString(t.out, redrawSequence(lines)) // display only
	case len(t.lines) > 0:
		_, _ = io.WriteString(t.out, eraseBelow)
	}
	t.lines = lines
}

// end clears the live area and disables drawing, for an exit while other goroutines still run.
func (t *terminal) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.show(nil)
	t.ended = true
}

// leave keeps the live area on screen and moves the cursor below it.
func (t *terminal) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, _ = io.WriteString(t.out, strings.Repeat("\r\n", len(t.lines))) // display only
	t.lines = nil
}

// redrawSequence returns the escape sequence that draws lines and moves the cursor back to their start.
func redrawSequence(lines []string) string {
	text := "\r" + strings.Join(lines, "\x1b[K\r\n") + "\x1b[J\r"
	if up := len(lines) - 1; up > 0 {
		text += fmt.Sprintf("\x1b[%dA", up)
	}
	return text
}

// screen describes a terminal's size and capabilities.
type screen struct {
	width, height int
	colours       bool
	ascii         bool // the locale is not UTF-8
}

// screenOf describes the terminal behind w. ok is false for files, pipes and dumb terminals.
func screenOf(w io.Writer, getenv func(string) string) (s screen, ok bool) {
	f, isFile := w.(*os.File)
	if !isFile || !term.IsTerminal(int(f.Fd())) || getenv("TERM") == "dumb" {
		return s, false
	}
	width, height, _ := term.GetSize(int(f.Fd())) // 0 if unknown
	locale := strings.ToLower(cmp.Or(getenv("LC_ALL"), getenv("LC_CTYPE"), getenv("LANG")))
	return screen{width: cmp.Or(max(0, width), 80), height: cmp.Or(max(0, height), 24), colours: getenv("NO_COLOR") == "",
		ascii: !strings.Contains(locale, "utf-8") && !strings.Contains(locale, "utf8")}, true
}

// ANSI SGR codes.
const (
	yellow = "33"
	red    = "31"
	faint  = "2"
)

// paint colours text, unless colour is "" or colours are disabled.
func (s screen) paint(text, colour string) string {
	if text == "" || colour == "" || !s.colours {
		return text
	}
	return "\x1b[" + colour + "m" + text + "\x1b[0m"
}

// sanitize replaces the characters that the terminal cannot display safely.
func (s screen) sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || s.ascii && r > 0x7f {
			return '?'
		}
		return r
	}, text)
}
