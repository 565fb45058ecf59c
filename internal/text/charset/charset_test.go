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

func TestLikeliestEncodingIsFirst(t *testing.T) {
	for name, text := range map[string]string{
		"windows-1252": "Zürich,Gießen,5 €", "windows-1250": "Łódź,Śląsk", "iso-8859-2": "Łódź,Śląsk",
		"windows-1251": "Москва,Пермь", "koi8-r": "Москва,Пермь", "windows-1254": "İstanbul,Muğla,Eskişehir",
		"euc-kr": "서울", "shift_jis": "東京", "gb18030": "北京市,浙江省", "big5": "臺北市,高雄市", "macintosh": "Zürich,Köln",
	} {
		encoded, _ := mustOutput(t, name).Append(nil, []byte(text))
		if got := NewSample(encoded).Encodings(); len(got) == 0 || got[0] != name {
			t.Errorf("%s in %s: got %q", text, name, got)
		}
	}
}

func TestExampleTellsEncodingsApart(t *testing.T) {
	sample := NewSample([]byte("Krak\xf3w,1\nWroc\xb3aw,2\n"))
	example := sample.Example([]string{"windows-1250", "windows-1252"}, "Krak\xf3w")
	if got := Excerpt("windows-1250", example); got != "Wrocław" {
		t.Errorf("got %q", got)
	}

	padding := strings.Repeat("x", 100)
	if got := Excerpt("windows-1250", padding+example+padding); !strings.Contains(got, "Wrocław") || len(got) > 50 {
		t.Errorf("in a long value: got %q", got)
	}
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
