package mysql

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const (
	maxName       = 64             // characters in the name of a database or table
	notNullOption = "new_not_null" // lists the columns that a new table declares NOT NULL
)

// newTableSets returns the stage.TableSets. A root keeps the options that select a connection pool, so that it
// shares its members'.
func newTableSets() sqlsink.TableSets {
	return sqlsink.TableSets{NotNullOption: notNullOption, RootOptions: []string{"lock_timeout", "time_zone"}, Split: splitTemplate, Name: placeOf}
}

func splitTemplate(_ stage.Place, template string) ([]string, error) {
	database, table, err := splitName(template)
	return []string{database, table}, err
}

// placeOf returns the place of another table on the same server, given its database and its name.
func placeOf(at stage.Place, parts []string, isTemplate bool) (stage.Place, error) {
	at.To = withTable(at.To, parts[0], parts[1])
	if isTemplate {
		return at, nil
	}

	_, name := upsert.CutTable(at.To)
	_, _, err := splitName(name)
	return at, cmp.Or(errors.Join(checkName(parts[0]), checkName(parts[1])), err)
}

// checkName returns an error if MySQL does not allow name for a database or table.
func checkName(name string) error {
	switch length := utf8.RuneCountInString(name); {
	case length > maxName:
		return fmt.Errorf("the name %q has %d characters, but MySQL allows %d; shorten --table, or exclude the table", name, length, maxName)
	case strings.HasSuffix(name, " ") || strings.ContainsFunc(name, func(r rune) bool { return r > 0xFFFF }):
		return fmt.Errorf("MySQL does not allow the name %q, which ends with a space or has a character such as an emoji; rename or exclude the table", name)
	}
	return nil
}

// withTable returns the URL to with its table replaced. A table always gets the same spelling:
// names are quoted only where necessary, and the database is left out if it is the URL's own.
func withTable(to, database, table string) string {
	connection, _ := upsert.CutTable(to)
	address, _, hasQuery := strings.Cut(connection, "?")
	_, path, _ := strings.Cut(strings.TrimPrefix(address, "mysql://"), "/")

	quote := func(name string) string {
		if strings.ContainsAny(name, ".`") {
			return quoteName(name)
		}
		return name
	}
	name := quote(table)
	if inURL, _ := url.PathUnescape(path); database != "" && database != inURL {
		name = quote(database) + "." + name
	}

	if hasQuery {
		return connection + "&table=" + url.QueryEscape(name)
	}
	return connection + "?table=" + url.QueryEscape(name)
}

// rootTarget takes the two parts of a template, and returns the database and the target name under
// which the root keeps its metadata records. That is the tables' database or, if they have several,
// "" for the URL's. The target is too long to collide with a table's name.
func rootTarget(database, table string) (_, target string) {
	if strings.Contains(database, "{schema}") || strings.Contains(database, "{table}") {
		table = database + "\x00" + table
		database = ""
	}
	return database, sqlsink.RootTarget(table)
}
