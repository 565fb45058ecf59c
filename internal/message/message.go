// Package message defines what clinkctl tells its user, as a value. Code decides by a message's code,
// level and command, and never by its wording. A warning with a flag to paste is one statement:
//
//	message.Warnf("empty_source", "the source has zero-byte files").
//		WithFix("use %s so that an empty export is not committed", advice.Flags("--on-empty fail")).
//		Log(log, "files", names)
//
// The value travels with the log record, or in a result or a check of doctor. The command line then
// renders it once: it spells the settings as its user would (see package advice), and adds the code to JSON.
//
// A failure is an error until a result reports it. Its code is that of its cause (see package cause).
package message

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
)

// Code names a kind of message for scripts. It stays the same if the text is reworded. Messages that
// call for the same reaction share one.
type Code = cause.Code

// Level says how serious a message is.
type Level string

// The levels.
const (
	Notice  Level = "notice" // a normal condition, which a healthy job may report on every run
	Warning Level = "warning"
	Failure Level = "error"
)

// Message is a notice, a warning, a finding or a failure.
type Message struct {
	Code   Code
	Level  Level
	Tables []string    // those that it concerns, in a job of many tables
	Text   advice.Text // the problem
	Fix    advice.Text // what to do about it; may be empty
	Next   shell.Words // the suggested command; may be nil

	// OfOutput means that following the advice would change what the run has written. The run commits
	// all the same, so the command then also says how to replace its output.
	OfOutput bool
}

// Notef returns a notice. The arguments may include settings, as those of advice.Textf.
func Notef(code Code, format string, args ...any) Message {
	return Message{Code: code, Level: Notice, Text: advice.Textf(format, args...)}
}

// Warnf is Notef for a warning.
func Warnf(code Code, format string, args ...any) Message {
	return Message{Code: code, Level: Warning, Text: advice.Textf(format, args...)}
}

// Failf is Notef for a problem that would make a run fail, as doctor reports it.
func Failf(code Code, format string, args ...any) Message {
	return Message{Code: code, Level: Failure, Text: advice.Textf(format, args...)}
}

// WithFix returns the message with its remedy.
func (m Message) WithFix(format string, args ...any) Message {
	m.Fix = advice.Textf(format, args...)
	return m
}

// AboutTables returns the message with the tables that it concerns. An empty name is left out.
func (m Message) AboutTables(names ...string) Message {
	m.Tables = nil
	for _, name := range names {
		if name != "" {
			m.Tables = append(m.Tables, name)
		}
	}
	return m
}

// AboutOutput returns the message with OfOutput set.
func (m Message) AboutOutput() Message {
	m.OfOutput = true
	return m
}

// OfTable returns the message as one about a table of many, which its text then names.
func (m Message) OfTable(name string) Message {
	m.Text = advice.Textf("table %s: %s", name, m.Text)
	return m.AboutTables(name)
}

// Distinct returns messages in the order of their texts, and merges those that say the same.
func Distinct(messages []Message) (merged []Message) {
	byText := func(a, b Message) int { return strings.Compare(a.String(), b.String()) }
	for _, m := range slices.SortedStableFunc(slices.Values(messages), byText) {
		if last := len(merged) - 1; last >= 0 && m.Repeats(merged[last]) {
			merged[last].Tables = slices.Concat(merged[last].Tables, m.Tables)
		} else {
			merged = append(merged, m)
		}
	}
	return merged
}

// IsZero reports whether m is the absence of a message.
func (m Message) IsZero() bool { return m.Level == "" }

// Repeats reports whether two messages say the same.
func (m Message) Repeats(o Message) bool { return m.Level == o.Level && m.String() == o.String() }

// fixSeparator stands between a problem and its remedy.
const fixSeparator = "; "

// Whole returns the problem, followed by any remedy.
func (m Message) Whole() advice.Text {
	if m.Fix.IsZero() {
		return m.Text
	}
	return advice.Textf("%s%s%s", m.Text, fixSeparator, m.Fix)
}

// String returns the whole message in the default spelling.
func (m Message) String() string { return m.Whole().String() }
