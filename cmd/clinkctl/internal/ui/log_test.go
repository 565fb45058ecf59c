package ui

import (
	"bytes"
	"log/slog"
	"regexp"
	"testing"
)

// The message comes first, and values that could control the terminal are quoted.
func TestTerminalHandler(t *testing.T) {
	var out bytes.Buffer
	l := slog.New(terminalHandler{out: &Terminal{out: &out}, screen: Screen{Colours: true}}).With("job", "orders")
	l.Debug("nothing")
	l.Info("run begun", "key", "", "handles", 0)
	l.Warn("a new file", "file", "a b\x1b[2J")
	want := "^[0-9:]{8} run begun\x1b\\[2m job=orders key=\"\" handles=0\x1b\\[0m\n" +
		"[0-9:]{8} \x1b\\[33mwarning: a new file\x1b\\[0m\x1b\\[2m job=orders file=\"a b\\\\x1b\\[2J\"\x1b\\[0m\n$"
	if !regexp.MustCompile(want).Match(out.Bytes()) {
		t.Errorf("it is %q", out.String())
	}
}

func TestCutHint(t *testing.T) {
	for _, c := range []struct{ message, toPaste, record, hint string }{
		{`"a; --b" is odd; use --null NA`, "--null NA", `"a; --b" is odd; use --null NA`, ""},
		{`"a; b" is odd; use --null '\N'; or not`, `--null '\N'`, `"a; b" is odd`, `use --null '\N'; or not`},
		{`set csv: {decimal: ","}`, `csv: {decimal: ","}`, `set csv: {decimal: ","}`, `set csv: {decimal: ","}`},
		{"gone; run `clinkctl run --from \"${A:?}\"`", `--from "${A:?}"`, "gone", "run `clinkctl run --from \"${A:?}\"`"},
	} {
		if record, hint := cutHint(c.message, []string{c.toPaste}); record != c.record || hint != c.hint {
			t.Errorf("%q: got %q and %q", c.message, record, hint)
		}
	}
}
