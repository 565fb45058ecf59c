package csv

import (
	"bytes"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// option names CSV options, given as the inside of a YAML flow mapping.
func option(mapping string, args ...any) advice.Setting {
	return advice.Option("csv", mapping, args...)
}

// set is the advice to set CSV options of the source.
func set(mapping string, args ...any) advice.Setting { return option(mapping, args...).Set() }

// orSet offers an option as the alternative to another fix.
func orSet(fix, mapping string) advice.Text {
	return advice.Textf("%s, or %s", fix, set("%s", mapping))
}

// advise sets an error's advice, and returns the error.
func advise(e *format.DataError, fix advice.Text) *format.DataError {
	e.Advice = fix
	return e
}

// looksLikeJSON reports whether a record starts as an object or an array of objects does.
func looksLikeJSON(record []byte) bool {
	return bytes.HasPrefix(bytes.TrimPrefix(record, []byte("[")), []byte(`{"`))
}
