package ui

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestEscapeLine(t *testing.T) {
	if got, want := EscapeLine("é\"\\\x1b[2J\r\n\u009b\u2028\xff\ufffd"), `é"\\x1b[2J\r\n\u009b\u2028\xff`+"\ufffd"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTerminalLogEscapesNames(t *testing.T) {
	var out bytes.Buffer
	slog.New(terminalHandler{out: &Terminal{out: &out}}).Warn("skipped a\x1b[2J\nb", "file", "c\u009b2J")
	if want := `warning: skipped a\x1b[2J` + "\n" + `  b file="c\u009b2J"` + "\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
