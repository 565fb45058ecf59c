package postgres

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// copyUnescaper undoes the escaping of a value in a text COPY.
var copyUnescaper = strings.NewReplacer(`\\`, `\`, `\t`, "\t", `\n`, "\n", `\r`, "\r")

// insert stores the lines of a text COPY with INSERT statements. It serves tables with row-level
// security, which COPY refuses. The parameters have no types, so the server reads them as COPY
// would.
func (l *load) insert(ctx context.Context, lines []byte) error {
	columns := upsert.Join(l.payload.Columns, ", ", func(_ int, name string) string { return dbconn.QuotePostgres(name) })

	// Each statement takes as many rows as the protocol's limit of 65,535 parameters allows.
	for len(lines) > 0 {
		sql := []byte("INSERT INTO " + l.name + " (" + columns + ") OVERRIDING SYSTEM VALUE VALUES ")
		var params [][]byte
		for len(lines) > 0 && len(params)+len(l.payload.Columns) <= math.MaxUint16 {
			var line []byte
			line, lines, _ = bytes.Cut(lines, []byte("\n"))

			sql = append(sql, '(')
			for value := range bytes.SplitSeq(line, []byte("\t")) {
				if string(value) == textNull {
					value = nil
				} else if bytes.IndexByte(value, '\\') >= 0 {
					value = []byte(copyUnescaper.Replace(string(value)))
				}
				params = append(params, value)
				sql = fmt.Appendf(sql, "$%d,", len(params))
			}
			sql = append(sql[:len(sql)-1], "),"...) // overwrites the last comma
		}

		tag, err := l.conn.ExecParams(ctx, string(sql[:len(sql)-1]), params, nil, nil, nil).Close()
		if err != nil {
			return dbconn.Classify(err)
		}
		l.stored += tag.RowsAffected()
	}
	return nil
}
