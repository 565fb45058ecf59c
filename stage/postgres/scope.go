package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// filter is a scope, the conditions of replace_where, translated to SQL for one table. The zero
// value selects all rows.
type filter struct {
	scope.Scope          // with the table's column names, and the server's spelling of values
	columns     []column // one per condition
	sql         string   // a condition with a parameter for each of args
	args        []any
}

// condition returns sql, or for the zero filter a condition that all rows meet.
func (f filter) condition() string { return cmp.Or(f.sql, "true") }

// bindScope parses the conditions of replace_where, checks them against the table, and returns
// their filter. An empty text gives the zero filter.
func (r relation) bindScope(ctx context.Context, conn *pgconn.PgConn, text string) (f filter, err error) {
	if f.Scope, err = scope.Parse(text); err != nil || text == "" {
		return f, stage.Refuse(err)
	}
	columns, err := r.columns(ctx, lookupOn(conn))
	if err != nil {
		return f, err
	}

	var terms []string
	term := func(c column, operator, value string) {
		f.args = append(f.args, value)
		terms = append(terms, fmt.Sprintf("%s %s $%d", dbconn.QuotePostgres(c.name), operator, len(f.args)))
	}

	for i, given := range f.Scope {
		matched, err := upsert.Match(r.name, columns, func(c column) string { return c.name }, []columnar.Column{{Name: given.Column}})
		if err != nil {
			return f, permanent{advice.Errorf("table %s has no column %q; correct %s", r.name, given.Column, advice.Key("replace_where"))}
		}
		c := matched[0]
		if f.Scope[i], err = r.normalize(ctx, conn, c, given); err != nil {
			return f, err
		}

		f.columns = append(f.columns, c)
		if !f.Scope[i].Day {
			term(c, "=", f.Scope[i].Value)
			continue
		}

		// day(column) becomes the range from one midnight to the next, in UTC.
		day, err := time.Parse(time.DateOnly, f.Scope[i].Value)
		if err != nil {
			return f, permanent{advice.Errorf("%q is not a day; write it as YYYY-MM-DD in %s", given.Value, advice.Key("replace_where"))}
		}
		const midnight = "2006-01-02 15:04:05+00" // a column without a time zone ignores the offset
		term(c, ">=", day.Format(midnight))
		term(c, "<", day.AddDate(0, 0, 1).Format(midnight))
	}
	f.sql = strings.Join(terms, " AND ")

	// Have the server check the values and operators on a row of NULLs, without reading the table.
	_, err = dbconn.Query(ctx, conn, "SELECT FROM (SELECT (NULL::"+r.name+").*) t WHERE "+f.sql, f.args...)
	return f, invalidScope(err)
}

// normalize gives equal conditions one spelling, which no session setting can read differently. It
// refuses a value that the column would round, and day() of a column without a date.
func (r relation) normalize(ctx context.Context, conn *pgconn.PgConn, c column, given scope.Condition) (scope.Condition, error) {
	kind := kinds[c.base]
	value := r.valueOf(c)
	instant := kind == columnar.Timestamp || kind == columnar.TimestampTZ
	normal := scope.Condition{Column: c.name, Day: given.Day && instant, Value: given.Value}

	if given.Day {
		hasDate := instant || kind == columnar.Date
		if c.array || !hasDate {
			return normal, permanent{advice.Errorf("day() needs a date or timestamp, but column %q is %s; compare the column itself in %s",
				c.name, c.declared, advice.Key("replace_where"))}
		}
		c = column{base: "date", declared: "date"}
		value = "$1::date"
	}

	if exact := exactness(c, columnar.Type{Kind: columnar.String}); exact != nil && !exact([]byte(given.Value)) {
		return normal, permanent{advice.Errorf("%q is not exactly a value of type %s; correct %s",
			given.Value, c.declared, advice.Key("replace_where"))}
	}

	isFloat := kind == columnar.Float32 || kind == columnar.Float64
	keepsSpelling := c.array || kind == 0 || kind.Spans() || isFloat
	if keepsSpelling {
		return normal, nil
	}

	rows, err := dbconn.Query(ctx, conn, "SELECT to_json("+value+") #>> '{}'", given.Value) // JSON ignores DateStyle
	if err == nil {
		normal.Value = rows.Value()
	}
	return normal, invalidScope(err)
}

// valueOf returns an SQL expression that gives the parameter $1 a column's type and collation. It
// avoids a cast, which could truncate the value.
func (r relation) valueOf(c column) string {
	return "coalesce((NULL::" + r.name + ")." + dbconn.QuotePostgres(c.name) + ", $1)"
}

// invalidScope blames replace_where for a permanent error of the server. Other errors, and nil, are
// unchanged.
func invalidScope(err error) error {
	// The cause is formatted with %v and not wrapped, so that it is not taken for a bad row.
	if dbconn.Permanent(err) {
		return permanent{advice.Errorf("%s does not fit the table: %v; correct it", advice.Key("replace_where"), err)}
	}
	return err
}

// overlaps reports whether a row may be in both the filter and another scope. It is more precise
// than Scope.Overlaps, because it knows which columns are plain text, and so are compared bytewise.
func (f filter) overlaps(other scope.Scope) bool {
	for i, c := range f.columns {
		plain := (c.base == "text" || c.base == "varchar") && !c.domain && c.collation == ""
		contradicts := func(o scope.Condition) bool { return o.Column == c.name && o.Value != f.Scope[i].Value }
		if plain && slices.ContainsFunc(other, contradicts) {
			return false
		}
	}
	return f.Overlaps(other)
}
