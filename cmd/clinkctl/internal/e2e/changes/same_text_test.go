//go:build integration

package changes_test

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// An export of both ends is the general way to compare a mirror with its source, but costs more than
// the run that it checks. Most mirrors have the very text of their sources, which two queries show.

// tableTexts has the sorted rows of each table. A row has the name and text of each value but NULL.
type tableTexts map[string][]string

// isCopiedIn reports whether a mirror has all tables, with the same rows. If not, its values may
// still be equal, in other types.
func (source tableTexts) isCopiedIn(mirror tableTexts) bool {
	for table, rows := range source {
		if copied, exists := mirror[table]; !exists || !slices.Equal(rows, copied) {
			return false
		}
	}
	return len(source) > 0
}

func (texts tableTexts) add(table string, names []string, values [][]byte) {
	cells := map[string]string{}
	for i, value := range values {
		if value != nil {
			cells[names[i]] = string(value)
		}
	}
	texts[table] = append(texts[table], fmt.Sprintf("%q", cells))
}

func (texts tableTexts) sorted() tableTexts {
	for rows := range maps.Values(texts) {
		slices.Sort(rows)
	}
	return texts
}

// texts returns the tables that job.snapshot would export.
func (d database) texts() tableTexts {
	ctx := d.t.Context()
	conn, err := pgconn.Connect(ctx, d.url("clink"))
	must(d.t, err)
	defer conn.Close(ctx)

	listed := conn.ExecParams(ctx, `SELECT relname, oid::regclass FROM pg_class
		WHERE relkind IN ('r', 'p') AND NOT relispartition AND relname !~ '^(clinkctl|skip)_'
			AND relnamespace::regnamespace::text !~ '^(pg_|information_schema)'`, nil, nil, nil, nil).Read()
	must(d.t, listed.Err)

	texts := tableTexts{}
	for _, table := range listed.Rows {
		result := conn.ExecParams(ctx, "TABLE "+string(table[1]), nil, nil, nil, nil).Read()
		must(d.t, result.Err)

		var names []string
		for _, field := range result.FieldDescriptions {
			names = append(names, field.Name)
		}
		name := string(table[0])
		texts[name] = append([]string{}, texts[name]...)
		for _, row := range result.Rows {
			texts.add(name, names, row)
		}
	}
	return texts.sorted()
}

// mysqlTexts is database.texts for the database of a MySQL URL.
func mysqlTexts(t *testing.T, address string) tableTexts {
	u, err := url.Parse(address)
	must(t, err)
	db := connectMySQL(t, u.Host, strings.TrimPrefix(u.Path, "/"))
	defer db.Close()

	texts := tableTexts{}
	const listing = `SELECT table_name FROM information_schema.tables
		WHERE table_schema = DATABASE() AND table_type <> 'VIEW' AND table_name NOT RLIKE '^(clinkctl|skip)_'`
	for _, table := range (side{t: t, kind: onMariaDB, mysql: db}).query(listing) {
		texts[table] = nil
		rows, err := db.Query("SELECT * FROM `" + strings.ReplaceAll(table, "`", "``") + "`")
		must(t, err)
		names, err := rows.Columns()
		must(t, err)

		values, targets := make([][]byte, len(names)), make([]any, len(names))
		for i := range values {
			targets[i] = &values[i]
		}
		for rows.Next() {
			must(t, rows.Scan(targets...))
			texts.add(table, names, values)
		}
		must(t, rows.Err())
	}
	return texts.sorted()
}

// textsAt returns the tables of the database at a URL of the test's superuser, or nil for another URL.
func (j *job) textsAt(address string) tableTexts {
	switch address {
	case j.source.url("clink"):
		return database{j.T, j.source.host, j.source.name}.texts()
	case j.mirror.url("clink"):
		return j.mirror.texts()
	}
	if strings.HasPrefix(address, "mysql://clink:test-secret@") && !strings.Contains(address, "?") {
		return mysqlTexts(j.T, address)
	}
	return nil
}

// mirrorsWithOtherText returns the variables that name the mirrors whose text is not the source's.
func (j *job) mirrorsWithOtherText(source string) (variables []string) {
	var want tableTexts
	if harness.Brief() && len(j.reading) == 0 && j.hasMirror() {
		want = j.textsAt(source)
	}

	for _, name := range []string{"MIRROR", "MYSQL"} {
		address := j.Env[name]
		if address != "" && (want == nil || !want.isCopiedIn(j.textsAt(address))) {
			variables = append(variables, name)
		}
	}
	return variables
}
