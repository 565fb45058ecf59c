package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// tableSets implements stage.TableSets, for jobs of many tables. From a template such as
// shop.{table}, it derives the places of the set's root, which holds the commit records, and of a
// member for each table.
type tableSets struct{}

// notNullOption lists the columns that a new table declares NOT NULL.
const notNullOption = "not_null"

// Root validates the template and the options, and returns the place of the set's root.
func (tableSets) Root(at stage.Place, template string) (stage.Place, error) {
	parts, err := parseSet(at, template)
	if err != nil {
		return stage.Place{}, err
	}

	at = rootOf(at, parts)
	at.Tables = template
	return at, nil
}

// Member returns the place of the table that receives a source table.
func (tableSets) Member(at stage.Place, template string, table stage.SourceTable) (stage.Place, error) {
	parts, err := parseSet(at, template)
	if err != nil {
		return stage.Place{}, err
	}
	root := rootOf(at, parts).To

	for i := range parts {
		parts[i] = sqlsink.Fill(parts[i], table)
		if err := checkName(parts[i]); err != nil {
			return stage.Place{}, err
		}
	}
	if name := parts[len(parts)-1]; reserved(name) {
		return stage.Place{}, fmt.Errorf("the table name %s is reserved; exclude the table, or add a prefix to --table", name)
	}

	name := joinName(parts, false)
	at = withTable(at, name)
	at.Tables, at.Under = "", root

	return sqlsink.Keys{NotNullOption: notNullOption}.Member(at, name, table)
}

// Constrain implements stage.TableSets.
func (tableSets) Constrain(at stage.Place, table stage.SourceTable) (stage.Place, error) {
	return sqlsink.Keys{NotNullOption: notNullOption}.Constrain(at, table)
}

// checkForSet rejects the options that need a transaction per table.
func (s settings) checkForSet() error {
	switch {
	case s.twoPhase == "on":
		return errors.New("two_phase: on cannot be used with many tables, which are staged in spool files; remove it")
	case s.OnConstraint == "reject":
		return advice.Errorf("%s cannot be used with many tables, whose rows may refer to each other; remove it",
			advice.Value("on_constraint", "reject"))
	}
	return nil
}

// parseSet validates the options of a table set, and returns the parts of its template.
func parseSet(at stage.Place, template string) ([]string, error) {
	s, err := settingsOf(at)
	if err = cmp.Or(err, s.checkForSet()); err != nil {
		return nil, err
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

// withTable returns the place of another table in the same database. The table is the last
// parameter of at.To.
func withTable(at stage.Place, table string) stage.Place {
	at.URL, _ = upsert.CutTable(at.URL)
	at.To = at.To[:strings.LastIndex(at.To, "=")+1] + url.QueryEscape(table)
	return at
}

// rootOf returns a place whose table is the template with the given parts. The variables are not
// URL-escaped, so that they stay readable.
func rootOf(at stage.Place, parts []string) stage.Place {
	at = withTable(at, joinName(parts, true))
	at.To = strings.NewReplacer("%7Btable%7D", "{table}", "%7Bschema%7D", "{schema}").Replace(at.To)
	return at
}
