package ui

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/shell"
)

// Plural formats n with the singular or plural of a noun.
func Plural(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// ReasonSuffix formats a reason to follow a message, or returns "" for none.
func ReasonSuffix(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}

// RejectedSuffix formats the number of rejected rows, or returns "" for none.
func RejectedSuffix(n int64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" (and %d rejected)", n)
}

// FormatSI formats n with three significant digits: 999, 1.23k, 12.3M.
func FormatSI(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	v, unit := float64(n), 0
	for ; v >= 999.5; unit++ {
		v /= 1000
	}
	digits := 0
	if v < 99.95 {
		digits = 1
	}
	if v < 9.995 {
		digits = 2
	}
	return fmt.Sprintf("%.*f%c", digits, v, " kMGTPE"[unit])
}

// WriteAll writes text to w.
func WriteAll(w io.Writer, text string) error {
	_, err := io.WriteString(w, text)
	return err
}

// ShellQuote quotes text for a POSIX shell if necessary.
func ShellQuote(text string) string { return shell.Quote(text) }

// FormatKey formats an idempotency key, which may be empty, with the number of its --again.
func FormatKey(key string, again int) string {
	if key == "" {
		key = "-"
	}
	if again > 0 {
		key = fmt.Sprintf("%s (again %d)", key, again)
	}
	return key
}

// FormatAge formats a duration in its two largest units.
func FormatAge(d time.Duration) string {
	d = max(0, d)
	day := 24 * time.Hour
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm%ds", d/time.Minute, d%time.Minute/time.Second)
	case d < day:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
}

// FormatDuration is FormatAge with tenths of a second for a short time.
func FormatDuration(d time.Duration) string {
	if d < 10*time.Second {
		return fmt.Sprintf("%.1fs", max(0, d).Seconds())
	}
	return FormatAge(d)
}

// OneLine makes text from a server or a file name safe to print as part of a line.
func OneLine(text string) string {
	return Screen{}.Sanitize(strings.NewReplacer("\n\t", " ", ";\n", "; ", "\n", "; ").Replace(text))
}
