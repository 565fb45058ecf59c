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
	maxName       = 64 // characters
	notNullOption = "new_not_null"
)

// tableSets implements stage.TableSets.
type tableSets struct{}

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
	root := at
	// No table has this To, because the braces in theirs are escaped.
	unescapeVariables := strings.NewReplacer("%7Btable%7D", "{table}", "%7Bschema%7D", "{schema}")
	root.To = unescapeVariables.Replace(withTable(at.To, database, table))
	root.Tables = template
	root.Reach = only(at.Reach, "lock_timeout")
	root.Shape = only(at.Shape, "time_zone")
	return root, nil
}

var errOnConstraint = advice.Errorf("%s cannot be used with many tables, because a row may refer to a table that is not loaded yet; remove it", advice.Value("on_constraint", "reject"))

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
	at.Reach = maps.Collect(maps.All(at.Reach))
	at.Shape = maps.Collect(maps.All(at.Shape))
	at.To = withTable(at.To, database, table)
	at.Under = root.To
	_, name := upsert.CutTable(at.To)
	if _, _, err := splitName(name); err != nil {
		return stage.Place{}, err
	}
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

// setDefault sets an absent option to a list that is not empty, and reports whether the option is set.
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

func only(options map[string]any, name string) map[string]any {
	kept := map[string]any{}
	if value, ok := options[name]; ok {
		kept[name] = value
	}
	return kept
}

func checkName(name string) error {
	switch length := utf8.RuneCountInString(name); {
	case length > maxName:
		return fmt.Errorf("the name %q has %d characters, but MySQL allows %d; shorten --table, or exclude the table", name, length, maxName)
	case strings.HasSuffix(name, " ") || strings.ContainsFunc(name, func(r rune) bool { return r > 0xFFFF }):
		return fmt.Errorf("MySQL does not allow the name %q, which ends with a space or has a character such as an emoji; rename or exclude the table", name)
	}
	return nil
}

// withTable returns a destination with another table, in the one spelling that members use.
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

// rootTarget returns where the root of a template keeps its records: in the tables' database, or in the
// URL's if they have several. The target is too long to be a table's name.
func rootTarget(database, table string) (_, target string) {
	if strings.Contains(database, "{schema}") || strings.Contains(database, "{table}") {
		table = database + "\x00" + table
		database = ""
	}
	return database, fmt.Sprintf("tables:%x", sha256.Sum256([]byte(table)))
}

func capabilities(at stage.Place) stage.Capabilities {
	c := upsert.SQLCapabilities(at, modes...)
	isRoot := at.Tables != ""
	isJointMember := at.Under != "" && at.Shape["mode"] != "upsert"
	if isRoot || isJointMember {
		c.Guarantee = ""
		c.SingleUnit = true
		c.Sifts = false
	}
	if c.Guarantee == stage.AtLeastOnce {
		c.ExactOption = atomicOption
		if at.Reach[atomicOption] == true {
			c.Guarantee = ""
		}
	}
	return c
}
