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

// TableSets implements stage.TableSets, given a server's syntax of names.
type TableSets struct {
	// NotNullOption is the connector's name for upsert.NotNullOption, which is stored in journals.
	NotNullOption string
	// RootOptions, if set, are the only options that a root keeps.
	RootOptions []string
	// Split validates a template for a place, and returns its unquoted parts, such as a schema and a table.
	Split func(at stage.Place, template string) ([]string, error)
	// Name returns the place of another table in the same database. It refuses parts that are not valid names,
	// unless they are those of a template.
	Name func(at stage.Place, parts []string, isTemplate bool) (stage.Place, error)
}

// Root implements stage.TableSets.
func (sets TableSets) Root(at stage.Place, template string) (stage.Place, error) {
	parts, err := sets.Split(at, template)
	switch {
	case err != nil:
		return stage.Place{}, err
	case !strings.Contains(template, "{table}"):
		return stage.Place{}, fmt.Errorf("the table name %q must contain {table}", template)
	case at.Shape["on_constraint"] != nil:
		return stage.Place{}, advice.Errorf("%s cannot be used with many tables, because a row may refer to a table that is not loaded yet; remove it",
			advice.Value("on_constraint", "reject"))
	}

	// No table has the same URL, because braces in a table's name are escaped.
	root, err := sets.Name(at, parts, true)
	root.To = strings.NewReplacer("%7Btable%7D", "{table}", "%7Bschema%7D", "{schema}").Replace(root.To)
	root.Tables = template

	if sets.RootOptions != nil {
		root.Reach = only(root.Reach, sets.RootOptions)
		root.Shape = only(root.Shape, sets.RootOptions)
	}
	return root, err
}

// Member implements stage.TableSets. An upsert uses the source's primary key by default, and only a mirror
// can do without one.
func (sets TableSets) Member(at stage.Place, template string, source stage.SourceTable) (stage.Place, error) {
	root, err := sets.Root(at, template)
	if err != nil {
		return stage.Place{}, err
	}

	parts, _ := sets.Split(at, template) // Root has validated it
	for i, part := range parts {
		parts[i] = Fill(part, source)
	}
	if at, err = sets.Name(at, parts, false); err != nil {
		return stage.Place{}, err
	}
	at.Tables, at.Under = "", root.To

	if at.Shape["mode"] == "upsert" {
		at.Shape = withDefault(at.Shape, "primary_key", source.PrimaryKey)
		if at.Shape["primary_key"] == nil && at.Shape["changes"] != true {
			_, name := upsert.CutTable(at.To)
			return stage.Place{}, fmt.Errorf("table %s cannot be upserted, because the source table has no primary key or not all of it is exported; "+
				"set primary_key or another mode for it in the job file, or exclude it", name)
		}
	}
	return sets.Constrain(at, source)
}

// Constrain gives a new table the source's primary key and NOT NULL columns, unless it is appended to.
func (sets TableSets) Constrain(at stage.Place, source stage.SourceTable) (stage.Place, error) {
	mode := at.Shape["mode"]
	if at.Reach["create_table"] != true || mode != "upsert" && mode != "replace" {
		return at, nil
	}

	at.Reach = withDefault(at.Reach, sets.NotNullOption, source.NotNull)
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
