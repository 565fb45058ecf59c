package format

import (
	"bytes"

	"github.com/clinkctl/clinkctl/columnar"
)

// encodedBytes finds out whether the values of a column are the text of binary values.
type encodedBytes struct {
	isRuledOut bool
	isMarked   bool // a value has base64's padding, or PostgreSQL's prefix
	exceedsHex bool
}

func (e *encodedBytes) add(text []byte) {
	if e.isRuledOut {
		return
	}

	const hexDigits = "0123456789abcdefABCDEF"
	if digits, ok := bytes.CutPrefix(text, []byte(`\x`)); ok {
		e.isMarked = true
		e.isRuledOut = len(digits)%2 != 0 || len(bytes.TrimLeft(digits, hexDigits)) > 0
		return
	}

	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
	padding := string(bytes.TrimLeft(text, alphabet))
	e.isRuledOut = len(text)%4 != 0 || padding != "" && padding != "=" && padding != "=="
	e.isMarked = e.isMarked || padding != ""
	e.exceedsHex = e.exceedsHex || len(bytes.TrimLeft(text, hexDigits)) > 0
}

// verdict is for the values so far. A hash in hexadecimal is valid base64 too, but never means that.
func (e *encodedBytes) verdict() columnar.Encoded {
	switch {
	case e.isRuledOut:
		return columnar.NotEncoded
	case e.isMarked:
		return columnar.IsEncoded
	case e.exceedsHex:
		return columnar.MayBeEncoded
	}
	return columnar.NotEncoded
}
