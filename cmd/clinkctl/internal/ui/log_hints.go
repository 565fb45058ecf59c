package ui

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
)

// Rewriter returns the message to log, and the parts of it that the user may paste.
type Rewriter func(ctx context.Context, message string) (text string, toPaste []string)

// Rewriting returns a handler that passes the message of each warning and error through rewrite.
func Rewriting(h slog.Handler, rewrite Rewriter) slog.Handler {
	return rewritingHandler{h, rewrite}
}

type rewritingHandler struct {
	slog.Handler
	rewrite Rewriter
}

// toPasteKey is the context key for the second result of a Rewriter.
type toPasteKey struct{}

// Handle implements slog.Handler.
func (h rewritingHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		var toPaste []string
		r.Message, toPaste = h.rewrite(ctx, r.Message)
		ctx = context.WithValue(ctx, toPasteKey{}, toPaste)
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
	if toPaste, ok := ctx.Value(toPasteKey{}).([]string); ok {
		r.Message, hint = cutHint(r.Message, toPaste)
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

// cutHint splits a message before the first clause that has something to paste, if quoting would
// alter that. If it is the first clause, the message stays whole.
func cutHint(message string, toPaste []string) (_, hint string) {
	first := len(message)
	for _, part := range toPaste {
		if at := strings.Index(message, part); at >= 0 {
			first = min(first, at)
		}
	}
	if rest := message[first:]; strconv.Quote(rest) == `"`+rest+`"` {
		return message, ""
	}
	end := strings.LastIndex(message[:first], "; ")
	if end < 0 {
		return message, message
	}
	return message[:end], message[end+len("; "):]
}
