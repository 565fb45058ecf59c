package export

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
)

// warningFilter is a log handler that drops the warnings which an earlier attempt of its command has logged.
type warningFilter struct {
	slog.Handler
	attrs   string    // the attributes from WithAttrs, which are part of a warning's text
	attempt int       // the number of the current attempt
	first   *sync.Map // maps a warning's text to the attempt that logged it first
}

func newWarningFilter(h slog.Handler) warningFilter {
	return warningFilter{Handler: h, first: &sync.Map{}}
}

// Handle passes a record on, unless it is a warning or notice that another attempt has logged with the
// same message and attributes. One attempt may repeat its own warnings.
func (f warningFilter) Handle(ctx context.Context, r slog.Record) error {
	isNotice := r.Level == slog.LevelInfo && r.NumAttrs() == 0
	if r.Level != slog.LevelWarn && !isNotice {
		return f.Handler.Handle(ctx, r)
	}

	text := f.attrs + r.Message
	for attr := range r.Attrs {
		text += " " + attr.String()
	}
	if first, _ := f.first.LoadOrStore(text, f.attempt); first != f.attempt {
		return nil
	}
	return f.Handler.Handle(ctx, r)
}

func (f warningFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	f.Handler = f.Handler.WithAttrs(attrs)
	f.attrs += fmt.Sprint(attrs)
	return f
}
