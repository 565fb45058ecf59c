package mysql

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// textFunc appends text as UTF-8.
type textFunc func(dst []byte, text string) ([]byte, error)

// toUTF8 returns the function that converts logged text from a column's collation to UTF-8. It
// leaves binary values as they are.
func (l *changeLog) toUTF8(ctx context.Context, collation string) textFunc {
	name, _, _ := strings.Cut(collation, "_")
	if name == "" || name == "binary" || strings.HasPrefix(name, "utf8") {
		return func(dst []byte, text string) ([]byte, error) { return append(dst, text...), nil }
	}

	if l.charsets[name] == nil {
		l.charsets[name] = &charset{name: name, db: l.control, longer: map[string]string{}}
	}
	c := l.charsets[name]
	return func(dst []byte, text string) ([]byte, error) { return c.convert(ctx, dst, text) }
}

// charset converts text from one character set to UTF-8. The server's conversion tables differ from
// the standard ones, so charset asks the server about each character, and caches the answer.
type charset struct {
	name   string
	db     *database
	single [256]string       // the known characters of one byte, as a fast path
	longer map[string]string // all answers; "" for bytes that are not a character
}

const maxCharacterBytes = 4

// convert appends text to dst as UTF-8.
func (c *charset) convert(ctx context.Context, dst []byte, text string) (_ []byte, err error) {
	for text != "" {
		converted, n := c.single[text[0]], 1
		if converted == "" {
			if converted, n, err = c.first(ctx, text); err != nil {
				return nil, err
			}
		}
		dst = append(dst, converted...)
		text = text[n:]
	}
	return dst, nil
}

// first returns the first character of text as UTF-8, and the number of bytes that it takes in text.
// It tries longer and longer prefixes until one is a character.
func (c *charset) first(ctx context.Context, text string) (string, int, error) {
	for n := 1; n <= min(len(text), maxCharacterBytes); n++ {
		converted, known := c.longer[text[:n]]
		if !known {
			// The server pads, cuts or replaces an incomplete character, so accept the conversion
			// only if the bytes are unchanged.
			literal := fmt.Sprintf("CONVERT(x'%X' USING %s)", text[:n], sqldb.MySQL.Quote(c.name))
			query := fmt.Sprintf("SELECT IF(HEX(%s) = '%X', CONVERT(%[1]s USING utf8mb4), NULL)", literal, text[:n])
			rows, err := c.db.Unprepared(ctx, query)
			if err != nil {
				return "", 0, err
			}
			converted = rows.Value()
			c.longer[strings.Clone(text[:n])] = converted
		}

		if n == 1 {
			c.single[text[0]] = converted
		}
		if converted != "" {
			return converted, n, nil
		}
	}

	return "?", 1, nil // a query returns the same for an invalid byte
}
