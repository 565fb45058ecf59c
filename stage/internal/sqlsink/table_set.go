package sqlsink

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Keys gives the tables of a job the keys of their source tables. It implements stage.TableSets.
type Keys struct {
	// NotNullOption lists the columns that a new table declares NOT NULL. Its name is stored in journals.
	NotNullOption string
}

// Member completes the place of a table set's member, whose table has the given name. An upsert uses the
// source's primary key by default, and only a mirror can do without one.
func (k Keys) Member(at stage.Place, name string, source stage.SourceTable) (stage.Place, error) {
	if at.Shape["mode"] == "upsert" {
		at.Shape = withDefault(at.Shape, "primary_key", source.PrimaryKey)
		if at.Shape["primary_key"] == nil && at.Shape["changes"] != true {
			return stage.Place{}, fmt.Errorf("table %s cannot be upserted, because the source table has no primary key or not all of it is exported; "+
				"set primary_key or another mode for it in the job file, or exclude it", name)
		}
	}
	return k.Constrain(at, source)
}

// Constrain gives a new table the source's primary key and NOT NULL columns, unless it is appended to.
func (k Keys) Constrain(at stage.Place, source stage.SourceTable) (stage.Place, error) {
	mode := at.Shape["mode"]
	if at.Reach["create_table"] != true || mode != "upsert" && mode != "replace" {
		return at, nil
	}

	at.Reach = withDefault(at.Reach, k.NotNullOption, source.NotNull)
	if mode == "replace" {
		at.Reach = withDefault(at.Reach, "new_primary_key", source.PrimaryKey)
	}
	return at, nil
}

// withDefault returns a copy of options in which one is set to values, unless it is already set or values is empty.
func withDefault(options map[string]any, name string, values []string) map[string]any {
	options = maps.Collect(maps.All(options))
	if options[name] == nil && len(values) > 0 {
		list := make([]any, len(values))
		for i, value := range values {
			list[i] = value
		}
		options[name] = list
	}
	return options
}

// CheckSet refuses a template of table names, or an option, that a table set cannot have.
func CheckSet(at stage.Place, template string) error {
	switch {
	case !strings.Contains(template, "{table}"):
		return fmt.Errorf("the table name %q must contain {table}", template)
	case at.Shape["on_constraint"] != nil:
		return advice.Errorf("%s cannot be used with many tables, because a row may refer to a table that is not loaded yet; remove it", advice.Value("on_constraint", "reject"))
	}
	return nil
}

// RootOf returns the place of a table set's root, given its URL with the template as the table. It keeps
// only the named options, so that the root does not depend on those of the tables.
func RootOf(at stage.Place, to, template string, options ...string) stage.Place {
	// No table has the same URL, because braces in a table's name are escaped.
	at.To = strings.NewReplacer("%7Btable%7D", "{table}", "%7Bschema%7D", "{schema}").Replace(to)
	at.Tables = template
	at.Reach, at.Shape = only(at.Reach, options), only(at.Shape, options)
	return at
}

func only(options map[string]any, names []string) map[string]any {
	kept := map[string]any{}
	for _, name := range names {
		if value, ok := options[name]; ok {
			kept[name] = value
		}
	}
	return kept
}

// Fill substitutes the variables {schema} and {table} in a template.
func Fill(template string, source stage.SourceTable) string {
	return strings.NewReplacer("{schema}", source.Schema, "{table}", source.Name).Replace(template)
}

// RootTarget returns the name under which the root of a template keeps its metadata records.
func RootTarget(template string) string {
	return fmt.Sprintf("tables:%x", sha256.Sum256([]byte(template)))
}

// Modes returns the modes of a SQL table.
func Modes() []string { return []string{"append", "replace", "upsert"} }

// Capabilities describes what a destination can do with its options. An empty Guarantee means exactly once.
func Capabilities(at stage.Place) stage.Capabilities {
	c := upsert.SQLCapabilities(at, Modes()...)

	// The appended and replaced tables of a set are loaded in one transaction, from one staged file
	// each. They cannot reject single rows that violate a constraint.
	if role := RoleOf(at); role == SetRoot || role == SetMember && at.Shape["mode"] != "upsert" {
		c.Guarantee = ""
		c.SingleUnit = true
		c.Sifts = false
	}

	// An append in one transaction is exactly once.
	if c.Guarantee == stage.AtLeastOnce && at.Reach[upsert.AtomicOption] != false {
		c.Guarantee = ""
	}
	return c
}
