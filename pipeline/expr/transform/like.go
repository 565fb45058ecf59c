package transform

import (
	"bytes"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// A compiled LIKE pattern marks its wildcards with bytes that UTF-8 never uses.
const (
	anyText      = 0xff
	anyCharacter = 0xfe
)

const danglingEscape = "ends with the escape character"

// like compiles LIKE and ILIKE.
func (c *compiler) like(e *sqlparse.Expr) predicate {
	v := c.value(e.Args[0])
	pattern := c.value(e.Args[1])
	escape := e.Text
	for i, operand := range []value{v, pattern} {
		if !operand.invalid() && !isText(operand.Type) {
			c.fail(e.Args[i], "%s needs VARCHAR, but %.80s is %s; add a CAST", e.Op, e.Args[i], sqlparse.TypeName(operand.Type))
		}
	}
	if len(escape) > 1 {
		c.fail(e, "ESCAPE must be one ASCII character")
	}

	var compiled, written []byte
	var ok bool
	compile := func(pattern []byte, escape string) {
		compiled, ok = compilePattern(compiled[:0], pattern, escape)
		if e.Op == sqlparse.ILike {
			written = append(written[:0], compiled...)
			compiled = appendLower(compiled[:0], written)
		}
	}

	if e.Op == sqlparse.ILike {
		v = textFunction(appendLower)(c, e, []value{v})
	}

	// A pattern that is not a literal is compiled for each row.
	if e.Args[1].Op != sqlparse.String {
		return testPairs(v, pattern, func(f *frame, row int, x, y cell) byte {
			compile(y.bytes(), escape)
			if !ok {
				f.failed = append(f.failed, &format.DataError{Offset: format.Unplaced, Row: int64(row) + 1,
					Column: pattern.Name, Value: string(y.bytes()), Reason: advice.Plain(danglingEscape)})
			}
			return truthOf(matches(x.bytes(), compiled))
		})
	}

	text, escape := sqlparse.ExpandPattern(e.Args[1].Text, escape, func(name string) string { return c.Vars[name] })
	compile([]byte(text), escape)
	if !ok {
		c.fail(e.Args[1], "the pattern %s; double it to match it", danglingEscape)
	}

	return test(v, func(f *frame, v *columnar.Vector, out []byte) {
		for i, span := range v.Str {
			out[i] = truthOf(matches(f.Bytes(span), compiled))
		}
	})
}

// compilePattern appends a LIKE pattern to dst with its wildcards marked and its escapes removed. ok is
// false if the pattern ends with the escape character.
func compilePattern(dst, pattern []byte, escape string) (_ []byte, ok bool) {
	escaped := false
	for _, b := range pattern {
		switch {
		case escaped:
			escaped = false
		case escape != "" && b == escape[0]:
			escaped = true
			continue
		case b == '%':
			b = anyText
		case b == '_':
			b = anyCharacter
		}
		dst = append(dst, b)
	}
	return dst, !escaped
}

// matches reports whether text matches a compiled pattern. It backtracks only to the last %, so it
// takes at most len(text) * len(pattern) steps.
func matches(text, pattern []byte) bool {
	var retryText, retryPattern []byte
	for len(text) > 0 {
		switch {
		case len(pattern) > 0 && pattern[0] == anyText:
			pattern = pattern[1:]
			if len(pattern) == 0 {
				return true
			}
			retryText, retryPattern = text, pattern
		case len(pattern) > 0 && pattern[0] == anyCharacter:
			text, pattern = skipCharacter(text), pattern[1:]
		case len(pattern) > 0 && pattern[0] == text[0]:
			text, pattern = text[1:], pattern[1:]
		case retryPattern == nil:
			return false
		default:
			retryText = skipCharacter(retryText)
			if retryPattern[0] < anyCharacter {
				next := bytes.IndexByte(retryText, retryPattern[0])
				if next < 0 {
					return false
				}
				retryText = retryText[next:]
			}
			text, pattern = retryText, retryPattern
		}
	}

	// The text is used up, so only % may remain of the pattern.
	return bytes.Count(pattern, []byte{anyText}) == len(pattern)
}

func skipCharacter(text []byte) []byte {
	_, size := utf8.DecodeRune(text)
	return text[size:]
}
