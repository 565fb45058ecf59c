package ui

import (
	"bytes"
	"context"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// Rewriting returns a handler that passes the message of each warning and error through rewrite.
func Rewriting(h slog.Handler, rewrite func(string) string) slog.Handler {
	return rewritingHandler{h, rewrite}
}

type rewritingHandler struct {
	slog.Handler
	rewrite func(string) string
}

// Handle implements slog.Handler.
func (h rewritingHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		r.Message = h.rewrite(r.Message)
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h rewritingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return rewritingHandler{h.Handler.WithAttrs(attrs), h.rewrite}
}

// WithGroup implements slog.Handler.
func (h rewritingHandler) WithGroup(name string) slog.Handler {
	return rewritingHandler{h.Handler.WithGroup(name), h.rewrite}
}

// keyValueHandler is slog's text handler, except that advice which quoting would alter follows its
// record on a line of its own, from where it can be pasted.
type keyValueHandler struct {
	slog.Handler // writes to record
	out          *Terminal
	mu           *sync.Mutex
	record       *bytes.Buffer
}

func newKeyValueHandler(t *Terminal, level slog.Level) slog.Handler {
	record := new(bytes.Buffer)
	return keyValueHandler{slog.NewTextHandler(record, &slog.HandlerOptions{Level: level}), t, new(sync.Mutex), record}
}

// Handle implements slog.Handler.
func (h keyValueHandler) Handle(ctx context.Context, r slog.Record) error {
	hint := ""
	if r.Level >= slog.LevelWarn {
		r.Message, hint = cutHint(r.Message)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.record.Reset()
	if err := h.Handler.Handle(ctx, r); err != nil {
		return err
	}
	if hint != "" {
		h.record.WriteString("hint: " + EscapeLines(hint) + "\n")
	}
	return WriteAll(h.out, h.record.String())
}

// WithAttrs implements slog.Handler.
func (h keyValueHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.Handler = h.Handler.WithAttrs(attrs)
	return h
}

// WithGroup implements slog.Handler.
func (h keyValueHandler) WithGroup(name string) slog.Handler {
	h.Handler = h.Handler.WithGroup(name)
	return h
}

// adviceToken matches a quoted value, which is skipped, the end of a clause, or the start of
// something to paste: a flag, a command or a setting with its value.
var adviceToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|(; |\n\s*)|(--[a-z]|` + "`" + `|\bclinkctl [a-z]+ |\b\w+: [{\[]|\bset [\w.]+: )`)

// cutHint splits a message before the first clause that has something to paste, if quoting would
// alter that. If it is the first clause, the message stays whole.
func cutHint(message string) (_, hint string) {
	end, start := len(message), 0
	for _, at := range adviceToken.FindAllStringSubmatchIndex(message, -1) {
		if at[2] >= 0 {
			end, start = at[2], at[3]
		} else if at[4] >= 0 {
			if advice := message[at[4]:]; strconv.Quote(advice) == `"`+advice+`"` {
				break
			}
			return message[:end], strings.TrimSpace(message[start:])
		}
	}
	return message, ""
}
