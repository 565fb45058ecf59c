package ui

import (
	"testing"
	"time"
)

func TestFormatSI(t *testing.T) {
	for n, want := range map[int64]string{0: "0", 999: "999", 1000: "1.00k", 9994: "9.99k", 9996: "10.0k", 99960: "100k", 999_499: "999k", 999_500: "1.00M", 12_345_678_901: "12.3G"} {
		if got := FormatSI(n); got != want {
			t.Errorf("%d is %s and not %s", n, got, want)
		}
	}
}

func TestQuote(t *testing.T) {
	for text, want := range map[string]string{"/var/lib/x-1": "/var/lib/x-1", "my state": "'my state'", "it's": `'it'\''s'`, "": "''", "$HOME": "'$HOME'"} {
		if got := ShellQuote(text); got != want {
			t.Errorf("%q is quoted as %s", text, got)
		}
	}
}

func TestAgeText(t *testing.T) {
	for d, want := range map[time.Duration]string{-time.Second: "0s", 59 * time.Second: "59s", 61 * time.Second: "1m1s",
		90 * time.Minute: "1h30m", 49*time.Hour + time.Minute: "2d1h"} {
		if got := FormatAge(d); got != want {
			t.Errorf("%v is %s", d, got)
		}
	}
}
