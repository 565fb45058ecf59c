package shell

import (
	"fmt"
	"slices"
	"strings"
)

// Word is one word of a command line.
type Word struct {
	Value string `json:"value"` // the argument, with any shell variable unexpanded
	Typed string `json:"typed"` // what a user types for it
}

// Literal returns the word that a shell reads as value.
func Literal(value string) Word { return Word{Value: value, Typed: Quote(value)} }

// Words is a suggested command, or a part of one. Its JSON is the text to paste.
type Words []Word

// Format returns the words of a constant format, which spaces separate. A word may have one %s, whose
// argument is quoted and so stays data. An argument of type Words takes that word's place.
func Format(format string, args ...any) (words Words) {
	for word := range strings.FieldsSeq(format) {
		before, after, hasVerb := strings.Cut(word, "%s")
		if !hasVerb {
			words = append(words, Word{Value: strings.Trim(word, "'"), Typed: word})
			continue
		}

		if several, ok := args[0].(Words); ok {
			words = append(words, several...)
		} else {
			value := fmt.Sprint(args[0])
			words = append(words, Word{Value: before + value + after, Typed: before + Quote(value) + after})
		}
		args = args[1:]
	}
	return words
}

// Each returns the words of Format for each value in turn, as in Each("--owns %s", runs).
func Each[T any](format string, values []T) (words Words) {
	for _, value := range values {
		words = append(words, Format(format, value)...)
	}
	return words
}

// With returns the words, followed by those of Format.
func (w Words) With(format string, args ...any) Words {
	return slices.Concat(w, Format(format, args...))
}

// In returns a command that first changes to a directory.
func (w Words) In(dir string) Words { return Format("cd %s && %s", dir, w) }

// String returns the text to paste.
func (w Words) String() string {
	typed := make([]string, len(w))
	for i, word := range w {
		typed[i] = word.Typed
	}
	return strings.Join(typed, " ")
}

// Values returns the arguments that a program receives.
func (w Words) Values() (values []string) {
	for _, word := range w {
		values = append(values, word.Value)
	}
	return values
}

// MarshalText implements encoding.TextMarshaler.
func (w Words) MarshalText() ([]byte, error) { return []byte(w.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. The result has the whole text as one word, so it
// can only be shown. To keep the words, store a []Word.
func (w *Words) UnmarshalText(text []byte) error {
	*w = nil
	if len(text) > 0 {
		*w = Words{{Value: string(text), Typed: string(text)}}
	}
	return nil
}
