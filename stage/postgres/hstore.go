package postgres

import (
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
)

// isHstore reports whether the column has the type of the hstore extension, in any schema.
func (c column) isHstore() bool {
	return c.declared == "hstore" || strings.HasSuffix(c.declared, ".hstore")
}

// badHstore recognizes a syntax error in an hstore, which PostgreSQL 15 reports as an internal error.
func badHstore(e *pgconn.PgError) bool { return e.Code == "XX000" && e.File == "hstore_io.c" }

// appendHstore appends the cursor's next map, which is not NULL, in the form "a"=>"1","b"=>NULL.
func (f *field) appendHstore(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) (_ []byte, err error) {
	i, _ := cursor.Next()
	entries := cursor.Kid(0)

	var text []byte
	for n := range cursor.Vector().Len[i] {
		entries.Next()
		if n > 0 {
			dst = append(dst, ',')
		}

		// An entry has two children: its key and its value.
		for kid, before := range []string{"", "=>"} {
			c := entries.Kid(kid)
			dst = append(dst, before...)
			if c.IsNull() {
				c.Skip()
				dst = append(dst, "NULL"...)
				continue
			}
			if text, err = f.appendText(text[:0], b, c, false); err != nil {
				return nil, err
			}
			dst = appendElement(dst, text)
		}
	}
	return dst, nil
}
