package advice

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Text is a message with its arguments. A style changes only the settings among them, including those
// of nested texts and errors, and so never the user's data.
type Text struct {
	plain  string
	format string
	args   []any

	declarations []string
}

// Plain returns a text that names no setting.
func Plain(text string) Text { return Text{plain: text} }

// Textf is fmt.Sprintf for a message that names settings.
func Textf(format string, args ...any) Text {
	return newText(fmt.Sprintf(format, args...), format, args)
}

func newText(plain, format string, args []any) Text {
	args = slices.Clone(args)

	var declarations []string
	for i, arg := range args {
		switch arg := arg.(type) {
		case []byte: // decoders reuse their buffers
			args[i] = bytes.Clone(arg)
		case Text:
			declarations = append(declarations, arg.declarations...)
		}
	}
	return Text{plain, format, args, declarations}
}

// String returns the message in the default spelling.
func (t Text) String() string { return t.plain }

// IsZero reports whether the text is empty.
func (t Text) IsZero() bool { return t.plain == "" }

// Or returns the text or, if that is empty, another.
func (t Text) Or(other Text) Text {
	if t.IsZero() {
		return other
	}
	return t
}

// MarshalText implements encoding.TextMarshaler, in the default spelling.
func (t Text) MarshalText() ([]byte, error) { return []byte(t.plain), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Text) UnmarshalText(plain []byte) error {
	*t = Plain(string(plain))
	return nil
}

// In returns the message in a style.
func (t Text) In(style Style) string {
	args := slices.Clone(t.args)
	changed := false
	for i, arg := range args {
		var plain, styled string
		switch arg := arg.(type) {
		case Setting:
			plain, styled = arg.text, style(arg)
		case Text:
			plain, styled = arg.plain, arg.In(style)
		case error:
			plain, styled = arg.Error(), Render(arg, style)
		}
		if styled != plain {
			args[i] = errors.New(styled) // an error suits %w as well as %s
			changed = true
		}
	}
	if !changed {
		return t.plain
	}
	return fmt.Errorf(t.format, args...).Error()
}

// Errorf is fmt.Errorf for a message that names settings.
func Errorf(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	return &textError{err, newText(err.Error(), format, args)}
}

type textError struct {
	error
	text Text
}

func (e *textError) Unwrap() error { return e.error }
func (e *textError) Text() Text    { return e.text }

// Render returns an error's message in a style.
func Render(err error, style Style) string {
	message := err.Error()
	var causes []error
	switch err := err.(type) {
	case interface{ Text() Text }:
		return replaceLast(message, err.Text().plain, err.Text().In(style))
	case interface{ Unwrap() error }:
		causes = []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		causes = err.Unwrap()
	}

	// Searching a list of thousands of tables once for each would take quadratic time.
	if len(causes) > 1 && message == errors.Join(causes...).Error() {
		lines := make([]string, len(causes))
		for i, cause := range causes {
			lines[i] = Render(cause, style)
		}
		return strings.Join(lines, "\n")
	}

	for _, cause := range slices.Backward(causes) {
		message = RenderCause(message, cause, style)
	}
	return message
}

// RenderCause applies a style to a message that quotes an error, which may be nil. Only the error's
// whole text is replaced.
func RenderCause(message string, cause error, style Style) string {
	if cause == nil {
		return message
	}
	return replaceLast(message, cause.Error(), Render(cause, style))
}

// replaceLast replaces the last occurrence of old, because a cause or advice follows any data.
func replaceLast(message, old, with string) string {
	before, after, found := strings.CutLast(message, old)
	if !found {
		return message
	}
	return before + with + after
}
