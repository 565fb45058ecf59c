package mysql

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const (
	maxName       = 64             // characters in the name of a database or table
	notNullOption = "new_not_null" // lists the columns that a new table declares NOT NULL
)

// tableSets implements stage.TableSets. A table set is a job with many tables. Each table is a
// member, and one more sink, the root, holds the commit records.
//
// A stage.Place has two maps of options. Shape decides what is written, and Reach has those that do
// not affect the output, such as connection options.
type tableSets struct{}

// Root validates the template of the tables' names, such as "copy_{table}", and returns the place
// of the set's root.
func (tableSets) Root(at stage.Place, template string) (stage.Place, error) {
	database, table, err := splitName(template)
	switch {
	case err != nil:
		return stage.Place{}, err
	case !strings.Contains(template, "{table}"):
		return stage.Place{}, fmt.Errorf("the table name %q must contain {table}", template)
	case at.Shape["on_constraint"] != nil:
		return stage.Place{}, errOnConstraint
	}

	// The root's URL keeps the braces of its variables. No table has the same URL, because braces in
	// a table's name are escaped.
	root := at
	unescapeVariables := strings.NewReplacer("%7Btable%7D", "{table}", "%7Bschema%7D", "{schema}")
	root.To = unescapeVariables.Replace(withTable(at.To, database, table))
	root.Tables = template

	// Keep only the options that select a connection pool, so that the root shares its members' pool.
	root.Reach = only(at.Reach, "lock_timeout")
	root.Shape = only(at.Shape, "time_zone")
	return root, nil
}

var errOnConstraint = advice.Errorf("%s cannot be used with many tables, because a row may refer to a table that is not loaded yet; remove it", advice.Value("on_constraint", "reject"))

// Member returns the place of the table that receives a source table. Its name is the template with
// the variables filled in.
func (sets tableSets) Member(at stage.Place, template string, source stage.SourceTable) (stage.Place, error) {
	root, err := sets.Root(at, template)
	if err != nil {
		return stage.Place{}, err
	}

	database, table, _ := splitName(template) // Root has validated it
	fill := strings.NewReplacer("{schema}", source.Schema, "{table}", source.Name).Replace
	database, table = fill(database), fill(table)
	if err := errors.Join(checkName(database), checkName(table)); err != nil {
		return stage.Place{}, err
	}

	// Copy the options, because the caller's maps must not get this table's defaults.
	at.Reach = maps.Collect(maps.All(at.Reach))
	at.Shape = maps.Collect(maps.All(at.Shape))

	at.To = withTable(at.To, database, table)
	at.Under = root.To
	_, name := upsert.CutTable(at.To)
	if _, _, err := splitName(name); err != nil {
		return stage.Place{}, err
	}

	// An upsert uses the source's primary key by default. Only a mirror can do without a key.
	if at.Shape["mode"] == "upsert" {
		hasKey := setDefault(at.Shape, "primary_key", source.PrimaryKey)
		if !hasKey && at.Shape["changes"] == nil {
			return stage.Place{}, fmt.Errorf("table %s cannot be upserted, because the source table has no primary key or not all of it is exported; set primary_key or another mode for it in the job file, or exclude it", name)
		}
	}

	return sets.Constrain(at, source)
}

// Constrain gives a new table the source's primary key and NOT NULL columns, unless it is appended to.
func (tableSets) Constrain(at stage.Place, source stage.SourceTable) (stage.Place, error) {
	mode := at.Shape["mode"]
	at.Reach = maps.Collect(maps.All(at.Reach))
	if at.Reach["create_table"] != nil && (mode == "upsert" || mode == "replace") {
		setDefault(at.Reach, notNullOption, source.NotNull)
		if mode == "replace" {
			setDefault(at.Reach, "new_primary_key", source.PrimaryKey)
		}
	}
	return at, nil
}

// setDefault sets an option to values, unless it is already set or values is empty. It reports
// whether the option is set afterwards.
func setDefault(options map[string]any, name string, values []string) bool {
	if options[name] == nil && len(values) > 0 {
		list := make([]any, len(values))
		for i, value := range values {
			list[i] = value
		}
		options[name] = list
	}
	return options[name] != nil
}

// only returns a new map with just the named option, if that is set.
func only(options map[string]any, name string) map[string]any {
	kept := map[string]any{}
	if value, ok := options[name]; ok {
		kept[name] = value
	}
	return kept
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
	return database, fmt.Sprintf("tables:%x", sha256.Sum256([]byte(table)))
}

// capabilities describes what a destination can do with its options. An empty Guarantee means
// exactly once.
func capabilities(at stage.Place) stage.Capabilities {
	c := upsert.SQLCapabilities(at, modes...)

	// The appended and replaced tables of a set are loaded in one transaction, from one staged file
	// each. They cannot reject single rows that violate a constraint.
	isRoot := at.Tables != ""
	isJointMember := at.Under != "" && at.Shape["mode"] != "upsert"
	if isRoot || isJointMember {
		c.Guarantee = ""
		c.SingleUnit = true
		c.Sifts = false
	}

	// An append in one transaction is exactly once.
	if c.Guarantee == stage.AtLeastOnce && at.Reach[atomicOption] != false {
		c.Guarantee = ""
	}
	return c
}
