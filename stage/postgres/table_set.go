package postgres

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// tableSets implements stage.TableSets.
type tableSets struct{}

func (tableSets) Root(at stage.Place, template string) (stage.Place, error) {
	parts, _, err := parseSet(at, template)
	if err != nil {
		return stage.Place{}, err
	}
	at = rootOf(at, parts)
	at.Tables = template
	return at, nil
}

func (sets tableSets) Member(at stage.Place, template string, table stage.SourceTable) (stage.Place, error) {
	parts, s, err := parseSet(at, template)
	if err != nil {
		return stage.Place{}, err
	}
	root := rootOf(at, parts).To
	for i := range parts {
		parts[i] = fill(parts[i], table.Schema, table.Name)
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
	switch {
	case len(s.CreatedKey()) > 0:
	case s.Mode == "upsert" && len(table.PrimaryKey) == 0 && !s.Changes:
		return stage.Place{}, fmt.Errorf("cannot upsert into %s, because the source table has no primary key, or not all of it is exported; "+
			"set primary_key or another mode for this table in a job file, or exclude it", name)
	case s.Mode == "upsert":
		at.Shape = withList(at.Shape, "primary_key", table.PrimaryKey)
	}
	return sets.Constrain(at, table)
}

// Constrain gives a new table the source's primary key and NOT NULL columns, unless it is appended to.
func (tableSets) Constrain(at stage.Place, table stage.SourceTable) (stage.Place, error) {
	s, err := settingsOf(at)
	if err != nil {
		return at, err
	}
	if s.Mode == "replace" && s.CreateTable && len(s.CreatedKey()) == 0 {
		at.Reach = withList(at.Reach, "new_primary_key", table.PrimaryKey)
	}
	if s.Mode != "append" && s.CreateTable {
		at.Reach = withList(at.Reach, "not_null", table.NotNull)
	}
	return at, nil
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

func parseSet(at stage.Place, template string) (parts []string, s settings, err error) {
	if s, err = settingsOf(at); err == nil {
		err = s.checkForSet()
	}
	if err == nil {
		parts, err = parseTemplate(template)
	}
	return parts, s, err
}

var (
	namePart  = regexp.MustCompile(`"(?:[^"]|"")+"|[^.]+`)
	plainName = regexp.MustCompile(`^([a-z_]|\{schema\}|\{table\})([a-z0-9_]|\{schema\}|\{table\})*$`)
)

// parseTemplate returns the schema, if there is one, and the table, as the server would read them.
// They still contain the variables.
func parseTemplate(template string) ([]string, error) {
	if !strings.Contains(template, "{table}") || !tableName().MatchString(fill(template, "x", "x")) {
		return nil, fmt.Errorf(`invalid table name %q; write it as in SQL and include {table}, as in shop.{table} or "Raw-{table}"`, template)
	}
	parts := namePart.FindAllString(template, -1)
	for i, part := range parts {
		if part[0] == '"' {
			parts[i] = strings.ReplaceAll(part[1:len(part)-1], `""`, `"`)
		} else {
			parts[i] = strings.Map(lowerASCII, part)
		}
		if err := checkName(fill(parts[i], "x", "x")); err != nil {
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

func fill(template, schema, table string) string {
	return strings.NewReplacer("{schema}", schema, "{table}", table).Replace(template)
}

func checkName(name string) error {
	switch {
	case name == "" || strings.ContainsRune(name, 0):
		return fmt.Errorf("%q is not a valid name in PostgreSQL; exclude the table", name)
	case len(name) > maxName:
		return fmt.Errorf("the name %q is longer than PostgreSQL's limit of %d bytes; shorten --table, or exclude the table", name, maxName)
	}
	return nil
}

// joinName gives equal names one spelling, with quotes only where they are needed. In a template,
// the variables need none.
func joinName(parts []string, template bool) string {
	return upsert.Join(parts, ".", func(_ int, part string) string {
		if plainName.MatchString(part) && (template || !strings.Contains(part, "{")) {
			return part
		}
		return dbconn.QuotePostgres(part)
	})
}

// withTable returns the place of another table in the same database.
func withTable(at stage.Place, table string) stage.Place {
	at.URL, _ = upsert.CutTable(at.URL)
	at.To = at.To[:strings.LastIndex(at.To, "=")+1] + url.QueryEscape(table)
	return at
}

// rootOf returns the place of a template, whose variables stay readable.
func rootOf(at stage.Place, parts []string) stage.Place {
	at = withTable(at, joinName(parts, true))
	at.To = strings.NewReplacer("%7Btable%7D", "{table}", "%7Bschema%7D", "{schema}").Replace(at.To)
	return at
}

// withList returns a copy of options with a list of names, unless that is empty.
func withList(options map[string]any, option string, names []string) map[string]any {
	options = maps.Collect(maps.All(options))
	var list []any
	for _, name := range names {
		list = append(list, name)
		options[option] = list
	}
	return options
}
