package advice

import "slices"

// Example is an argument of Textf that quotes a value of a row. Format it with %s.
type Example struct {
	Shown  string // the phrase with the value
	Hidden string // what takes its place if the value must not be seen
}

// String returns the phrase with the value.
func (e Example) String() string { return e.Shown }

// WithoutExamples returns the text with each Example hidden, including those of nested texts.
func (t Text) WithoutExamples() Text {
	if len(t.args) == 0 {
		return t
	}

	args := slices.Clone(t.args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case Example:
			args[i] = arg.Hidden
		case Text:
			args[i] = arg.WithoutExamples()
		}
	}
	return Textf(t.format, args...)
}
