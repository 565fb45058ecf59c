package ui

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
)

// JSONHandler returns a handler that writes one JSON object per record.
func JSONHandler(t *Terminal, level slog.Level) slog.Handler {
	return codeHandler{slog.NewJSONHandler(t, &slog.HandlerOptions{Level: level, ReplaceAttr: debugAsInfo})}
}

// codeHandler adds the code of a record's message, if it has one.
type codeHandler struct{ slog.Handler }

// Handle implements slog.Handler.
func (h codeHandler) Handle(ctx context.Context, r slog.Record) error {
	if m, ok := message.Logged(ctx); ok {
		r = r.Clone()
		r.Add("message_code", m.Code)
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h codeHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return codeHandler{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h codeHandler) WithGroup(name string) slog.Handler {
	return codeHandler{h.Handler.WithGroup(name)}
}

// debugAsInfo limits the JSON log to the levels its consumers expect: INFO, WARN and ERROR.
func debugAsInfo(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.LevelKey && a.Value.Any() == slog.LevelDebug {
		return slog.Any(a.Key, slog.LevelInfo)
	}
	return a
}

// TextHandler returns a compact handler on a terminal and a key=value handler elsewhere.
func TextHandler(t *Terminal, level slog.Level) slog.Handler {
	if s, draws := t.Screen(); draws {
		return terminalHandler{out: t, screen: s, level: level}
	}
	return newKeyValueHandler(t, level)
}

// terminalHandler logs to a terminal: time of day, message, attributes.
type terminalHandler struct {
	out    *Terminal
	screen Screen
	level  slog.Level
	attrs  []slog.Attr // added to every line
}

// Enabled implements slog.Handler.
func (l terminalHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= l.level
}

// WithAttrs implements slog.Handler.
func (l terminalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	l.attrs = slices.Concat(l.attrs, attrs)
	return l
}

// WithGroup implements slog.Handler. Groups are not shown.
func (l terminalHandler) WithGroup(string) slog.Handler { return l }

// nothingRecovered begins every ordinary run. A log needs it, but a terminal shows it only with --verbose.
const nothingRecovered = "recovered runs=0 handles=0"

// Handle writes a line.
func (l terminalHandler) Handle(_ context.Context, r slog.Record) error {
	text, colour := EscapeLines(r.Message), ""
	switch {
	case r.Level >= slog.LevelError:
		text, colour = "error: "+text, Red
	case r.Level >= slog.LevelWarn:
		text, colour = "warning: "+text, Yellow
	}
	var details strings.Builder
	add := func(a slog.Attr) bool {
		value := a.Value.Resolve().String()
		if value == "" || strings.ContainsAny(value, ` "`) || EscapeLine(value) != value {
			value = strconv.Quote(value)
		}
		details.WriteString(" " + a.Key + "=" + value)
		return true
	}
	for _, a := range l.attrs {
		add(a)
	}
	r.Attrs(add)
	if text+details.String() == nothingRecovered && l.level > slog.LevelDebug {
		return nil
	}
	return WriteAll(l.out, r.Time.Format(time.TimeOnly)+" "+l.screen.Paint(text, colour)+l.screen.Paint(details.String(), faint)+"\n")
}
