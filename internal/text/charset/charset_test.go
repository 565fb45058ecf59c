package charset

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"unicode/utf8"
)

func mustOutput(t *testing.T, label string) *Output {
	t.Helper()
	o, err := ForOutput(label)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestOutputRefusesWhatItLacks(t *testing.T) {
	for label, want := range map[string]string{"ascii": "é", "latin-1": "€", "latin5": "€", "cp1252": "서", "utf-16": "\xff"} {
		text := strings.Repeat("a", 5000) + "é€서"
		if !utf8.ValidString(want) {
			text += want
		}
		if dst, got := mustOutput(t, label).Append([]byte("kept"), []byte(text)); got != want || string(dst) != "kept" {
			t.Errorf("%s: got %q and %.10q, want %q", label, got, dst, want)
		}
	}
}

func TestOutputNeverSubstitutes(t *testing.T) {
	for _, label := range []string{"ascii", "latin1", "cp1252", "shift_jis", "euc-jp", "euc-kr", "gbk", "gb18030", "big5", "utf-16be"} {
		o := mustOutput(t, label)
		var encoded []byte
		var want []rune
		for r := range rune(0x10100) {
			more, unfit := o.Append(encoded, []byte(string(r)))
			if unfit == "" && utf8.ValidRune(r) {
				encoded = more
				want = append(want, r)
			}
		}

		decoded, err := io.ReadAll(o.NewReader(bytes.NewReader(encoded)))
		got := bytes.Runes(decoded)
		if err != nil || len(got) != len(want) {
			t.Fatalf("%s: got %d characters, want %d: %v", label, len(got), len(want), err)
		}
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("%s: %U reads back as %U", label, want[i], got[i])
				break
			}
		}
	}
}
