// Package ui renders logs, tables and progress for terminals and pipes. It also saves the progress
// that other processes read.
package ui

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

// Terminal writes log lines above a live area that is redrawn in place. Between writes the
// cursor rests at the start of that area, so resizing the window does not corrupt the display.
type Terminal struct {
	getenv func(string) string
	out    io.Writer

	mu    sync.Mutex
	lines []string // the live area
	ended bool     // drawing is disabled
}

// NewTerminal returns a terminal that writes to out. getenv supplies TERM, NO_COLOR and the locale.
func NewTerminal(out io.Writer, getenv func(string) string) *Terminal {
	return &Terminal{out: out, getenv: getenv}
}

// Screen describes the terminal as it is now. ok is false for files, pipes and dumb terminals.
func (t *Terminal) Screen() (s Screen, ok bool) { return ScreenOf(t.out, t.getenv) }

// Write writes one or more complete lines above the live area.
func (t *Terminal) Write(p []byte) (int, error) {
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

// Draw replaces the live area with lines, which must fit the window. nil clears it.
func (t *Terminal) Draw(lines []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.show(lines)
}

func (t *Terminal) show(lines []string) {
	switch {
	case t.ended:
	case len(lines) > 0:
		_, _ = io.WriteString(t.out, redrawSequence(lines)) // display only
	case len(t.lines) > 0:
		_, _ = io.WriteString(t.out, eraseBelow)
	}
	t.lines = lines
}

// End clears the live area and disables drawing, for an exit while other goroutines still run.
func (t *Terminal) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.show(nil)
	t.ended = true
}

// Leave keeps the live area on screen and moves the cursor below it.
func (t *Terminal) Leave() {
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

// Screen describes a terminal's size and capabilities.
type Screen struct {
	Width, Height int
	Colours       bool
	ASCII         bool // the locale is not UTF-8
}

// ScreenOf describes the terminal behind w. ok is false for files, pipes and dumb terminals.
func ScreenOf(w io.Writer, getenv func(string) string) (s Screen, ok bool) {
	f, isFile := w.(*os.File)
	if !isFile || !term.IsTerminal(int(f.Fd())) || getenv("TERM") == "dumb" {
		return s, false
	}
	width, height, _ := term.GetSize(int(f.Fd())) // 0 if unknown
	locale := strings.ToLower(cmp.Or(getenv("LC_ALL"), getenv("LC_CTYPE"), getenv("LANG")))
	return Screen{Width: cmp.Or(max(0, width), 80), Height: cmp.Or(max(0, height), 24), Colours: getenv("NO_COLOR") == "",
		ASCII: !strings.Contains(locale, "utf-8") && !strings.Contains(locale, "utf8")}, true
}

// ANSI SGR codes.
const (
	Yellow = "33"
	Red    = "31"
	faint  = "2"
)

// Paint colours text, unless colour is "" or colours are disabled.
func (s Screen) Paint(text, colour string) string {
	if text == "" || colour == "" || !s.Colours {
		return text
	}
	return "\x1b[" + colour + "m" + text + "\x1b[0m"
}

// Sanitize replaces the characters that the terminal cannot display safely.
func (s Screen) Sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || s.ASCII && r > 0x7f {
			return '?'
		}
		return r
	}, text)
}
