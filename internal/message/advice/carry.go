package advice

import (
	"context"
	"log/slog"
	"sync"
)

// The public API passes messages as strings. This file carries their texts beside them.

// Carrier is embedded, under an unexported alias, in a public struct that has a message. It adds no
// exported name to the struct and nothing to its JSON.
type Carrier struct {
	text    *Text
	summary string
}

func (c *Carrier) carrier() *Carrier { return c }

// Holder is a pointer to a struct that embeds Carrier.
type Holder interface{ carrier() *Carrier }

// Attach keeps a text in h, and returns the string for h's field.
func Attach(h Holder, text Text) string {
	h.carrier().text = &text
	return text.plain
}

// Copy gives to what from carries.
func Copy(to, from Holder) { *to.carrier() = *from.carrier() }

// textOf returns the attached text, or an empty one.
func textOf(h Holder) Text {
	if text := h.carrier().text; text != nil {
		return *text
	}
	return Text{}
}

// Of returns the text of one of h's fields: the attached one, unless the field has been changed since.
func Of(h Holder, field string) Text {
	if text := textOf(h); text.plain == field {
		return text
	}
	return Plain(field)
}

// Summarize marks h's message as one that may quote a row, and says what to store in its place.
func Summarize(h Holder, summary string) { h.carrier().summary = summary }

// SummaryOf returns what Summarize was given, or "".
func SummaryOf(h Holder) string { return h.carrier().summary }

type textsKey struct{}

// Collect returns a context that keeps what Offer is given, for Lookup.
func Collect(ctx context.Context) context.Context {
	return context.WithValue(ctx, textsKey{}, new(sync.Map))
}

// Offer hands a text to a caller that collects them, and returns its string.
func Offer(ctx context.Context, text Text) string {
	if texts, ok := ctx.Value(textsKey{}).(*sync.Map); ok {
		texts.Store(text.plain, text)
	}
	return text.plain
}

// Lookup returns the text that was offered in ctx for a message, or a plain one.
func Lookup(ctx context.Context, message string) Text {
	if texts, ok := ctx.Value(textsKey{}).(*sync.Map); ok {
		if text, ok := texts.Load(message); ok {
			return text.(Text)
		}
	}
	return Plain(message)
}

// IsOffered reports whether a message has a text in ctx, as that of Warn has.
func IsOffered(ctx context.Context, message string) bool {
	texts, ok := ctx.Value(textsKey{}).(*sync.Map)
	if !ok {
		return false
	}

	_, ok = texts.Load(message)
	return ok
}

// Warn logs a warning. A handler finds its text with Lookup.
func Warn(log *slog.Logger, text Text, attrs ...any) {
	ctx := Collect(context.Background())
	log.WarnContext(ctx, Offer(ctx, text), attrs...)
}
