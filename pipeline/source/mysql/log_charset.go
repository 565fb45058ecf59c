package mysql

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// textFunc appends text as UTF-8.
type textFunc func(dst []byte, text string) ([]byte, error)

// toUTF8 returns the conversion for a column's collation. It leaves binary values as they are.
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

// charset converts text as the server does, whose tables differ from the standard ones. It asks the
// server once about each character.
type charset struct {
	name   string
	db     *database
	single [256]string       // the characters of one byte
	longer map[string]string // "" for bytes that are not a character
}

const maxCharacterBytes = 4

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

// first returns the first character of text, and its length there.
func (c *charset) first(ctx context.Context, text string) (string, int, error) {
	for n := 1; n <= min(len(text), maxCharacterBytes); n++ {
		converted, known := c.longer[text[:n]]
		if !known { // the server pads, cuts or replaces an incomplete character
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
	return "?", 1, nil // as in a query's result
}
