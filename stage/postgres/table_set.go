package postgres

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// notNullOption lists the columns that a new table declares NOT NULL.
const notNullOption = "not_null"

// newTableSets returns the stage.TableSets, for templates such as shop.{table}.
func newTableSets() sqlsink.TableSets {
	return sqlsink.TableSets{NotNullOption: notNullOption, Split: parseSet, Name: placeOf}
}

// parseSet validates the options of a table set, and returns the parts of its template.
func parseSet(at stage.Place, template string) ([]string, error) {
	if at.Reach["two_phase"] == "on" {
		return nil, errors.New("two_phase: on cannot be used with many tables, which are staged in spool files; remove it")
	}
	return parseTemplate(template)
}

var (
	namePart = regexp.MustCompile(`"(?:[^"]|"")+"|[^.]+`) // a schema or table name, quoted or not

	// plainName matches a name that needs no quotes, apart from its variables.
	plainName = regexp.MustCompile(`^([a-z_]|\{schema\}|\{table\})([a-z0-9_]|\{schema\}|\{table\})*$`)
)

// parseTemplate splits a template into the schema, if there is one, and the table. As the server
// would, it unquotes quoted names and lowercases the others. The parts still contain the variables.
func parseTemplate(template string) ([]string, error) {
	anyTable := stage.SourceTable{Schema: "x", Name: "x"}
	if !strings.Contains(template, "{table}") || !tableName().MatchString(sqlsink.Fill(template, anyTable)) {
		return nil, fmt.Errorf(`invalid table name %q; write it as in SQL and include {table}, as in shop.{table} or "Raw-{table}"`, template)
	}

	parts := namePart.FindAllString(template, -1)
	for i, part := range parts {
		if part[0] == '"' {
			parts[i] = strings.ReplaceAll(part[1:len(part)-1], `""`, `"`)
		} else {
			parts[i] = strings.Map(lowerASCII, part)
		}
		if err := checkName(sqlsink.Fill(parts[i], anyTable)); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

// lowerASCII folds case like the server, which leaves other letters alone in UTF-8.
func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r - 'A' + 'a'
	}
	return r
}

// checkName refuses a schema or table name that the server would reject or truncate.
func checkName(name string) error {
	switch {
	case name == "" || strings.ContainsRune(name, 0):
		return fmt.Errorf("%q is not a valid name in PostgreSQL; exclude the table", name)
	case len(name) > maxName:
		return fmt.Errorf("the name %q is longer than PostgreSQL's limit of %d bytes; shorten --table, or exclude the table", name, maxName)
	}
	return nil
}

// joinName joins a schema and a table with quotes only where they are needed, so that equal names
// have one spelling. If template is set, {schema} and {table} are variables, which need no quotes.
func joinName(parts []string, template bool) string {
	return upsert.Join(parts, ".", func(_ int, part string) string {
		if plainName.MatchString(part) && (template || !strings.Contains(part, "{")) {
			return part
		}
		return dbconn.QuotePostgres(part)
	})
}

// placeOf returns the place of another table in the same database. The table is the last parameter of at.To.
func placeOf(at stage.Place, parts []string, isTemplate bool) (stage.Place, error) {
	at.URL, _ = upsert.CutTable(at.URL)
	at.To = at.To[:strings.LastIndex(at.To, "=")+1] + url.QueryEscape(joinName(parts, isTemplate))
	if isTemplate {
		return at, nil
	}

	for _, part := range parts {
		if err := checkName(part); err != nil {
			return at, err
		}
	}
	if name := parts[len(parts)-1]; reserved(name) {
		return at, fmt.Errorf("the table name %s is reserved; exclude the table, or add a prefix to --table", name)
	}
	return at, nil
}
