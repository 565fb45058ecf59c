// Package loading tells a command's progress display how much of each spool file a sink has loaded.
// The observer travels in a context, so that no connector needs to know about it.
package loading

import "context"

// Position says how far a sink has come in one spool file, counted from the file's start.
type Position struct {
	Sink        int    // as in the file's handle
	Name        string // likewise
	Bytes, Rows int64
}

// Observer receives positions from any goroutine. A file may be loaded more than once.
type Observer func(Position)

type contextKey struct{}

// With returns a context whose spool files report to observe as they are read.
func With(ctx context.Context, observe Observer) context.Context {
	return context.WithValue(ctx, contextKey{}, observe)
}

// From returns the context's Observer, or one that does nothing.
func From(ctx context.Context) Observer {
	if observe, _ := ctx.Value(contextKey{}).(Observer); observe != nil {
		return observe
	}
	return func(Position) {}
}

// Uncounted returns a context for reading spool files without loading their rows.
func Uncounted(ctx context.Context) context.Context { return With(ctx, nil) }
