package message

import (
	"context"
	"log/slog"
	"runtime"
	"time"
)

// recordKey is the context key under which a log record has its message.
type recordKey struct{}

var logLevels = map[Level]slog.Level{Notice: slog.LevelInfo, Warning: slog.LevelWarn, Failure: slog.LevelError}

// Log logs the message. Any handler gets its plain text, and one that calls Logged gets the value.
func (m Message) Log(log *slog.Logger, attrs ...any) {
	ctx := context.WithValue(context.Background(), recordKey{}, m)
	level := logLevels[m.Level]
	if !log.Enabled(ctx, level) {
		return
	}

	// The record names the caller as its origin, by which a handler recognizes its repetitions.
	var caller [1]uintptr
	runtime.Callers(2, caller[:])

	record := slog.NewRecord(time.Now(), level, m.String(), caller[0])
	record.Add(attrs...)
	_ = log.Handler().Handle(ctx, record) // as in slog, a log that cannot be written fails nothing
}

// Logged returns the message of the record that a handler was given with ctx, if Log has written it.
func Logged(ctx context.Context) (Message, bool) {
	m, ok := ctx.Value(recordKey{}).(Message)
	return m, ok
}
