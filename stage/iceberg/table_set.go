//go:build !slim

package iceberg

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

// rootParameter takes the place of the parameter table in the URL of a root.
const rootParameter = "tables"

// Root implements stage.TableSets.
func (c connector) Root(at stage.Place, template string) (stage.Place, error) {
	root := at
	root.To = withTable(at.To, rootParameter, template)
	root.Tables = template
	root.Shape = map[string]any{"mode": modeAppend}
	s, _, err := c.settingsOf(root)
	switch {
	case err != nil:
	case !strings.Contains(template, "{table}"):
		err = errors.New("the table's name must contain {table}, as in shop.{table}")
	case s.location != "":
		err = options.Errorf(backendName, "location", "would put all tables in one directory; remove it, and set warehouse or the namespace's location")
	case s.metadataTo == "" && s.warehouseDir() == "" && len(s.fixedNamespace()) == 0:
		err = advice.Errorf("tables %s have no common namespace to hold their commit records; set %s to a directory outside the tables",
			template, advice.ConnectorKey("iceberg", "metadata_to"))
	}
	return root, err
}

// Member implements stage.TableSets.
func (c connector) Member(at stage.Place, template string, source stage.SourceTable) (stage.Place, error) {
	root, member := at, at
	root.Tables = template
	s, _, err := c.settingsOf(root)
	if err != nil {
		return stage.Place{}, err
	}

	name := strings.NewReplacer("{schema}", s.memberName(source.Schema), "{table}", s.memberName(source.Name)).Replace(template)
	member.To = withTable(at.To, "table", name)
	member.Under = withTable(at.To, rootParameter, template)

	// An upsert without its own primary_key takes the source's. Only a mirror can do without one.
	switch want := c.capabilities(at); {
	case at.Shape["mode"] != modeUpsert || len(want.PrimaryKey) > 0:
	case len(source.PrimaryKey) > 0:
		member.Shape = options.Join(at.Shape, map[string]any{"primary_key": list(source.PrimaryKey)})
	case !want.Mirrors:
		return stage.Place{}, fmt.Errorf("cannot upsert into %s, because the source table has no primary key, or not all of it is exported; "+
			"set primary_key or another mode for this table in a job file, or exclude it", name)
	}
	return c.Constrain(member, source)
}

// Constrain gives a new table the source's primary key and NOT NULL columns, unless it is appended to.
func (c connector) Constrain(at stage.Place, source stage.SourceTable) (stage.Place, error) {
	s, _, err := c.settingsOf(at)
	if err != nil || !s.create || s.mode == modeAppend || len(source.NotNull) == 0 {
		return at, err
	}
	at.Reach = options.Join(at.Reach, map[string]any{requiredOption: list(source.NotNull)})
	if len(s.replaceWhere) == 0 && len(source.PrimaryKey) > 0 { // otherwise a key can be in several partitions
		at.Reach[keyOption] = list(source.PrimaryKey)
	}
	return at, nil
}

// list returns names as a journaled plan has them.
func list(names []string) (items []any) {
	for _, name := range names {
		items = append(items, name)
	}
	return items
}

// withTable returns a normalized catalog URL with another table or template.
func withTable(to, parameter, name string) string {
	address, rawQuery, _ := strings.Cut(to, "?")
	query, _ := url.ParseQuery(rawQuery) // expand has encoded it
	query.Del("table")
	query.Del(rootParameter)
	query.Set(parameter, name)
	return address + "?" + query.Encode()
}

var notPlain = regexp.MustCompile(`[^\w-]`)

// escapeName writes other characters than ASCII letters, digits, _ and - as Iceberg does in Avro names.
// A dot would separate namespaces, and catalogs put the rest into locations, where they are unsupported.
func escapeName(name string) string { return notPlain.ReplaceAllStringFunc(name, escapeRune) }

func escapeRune(s string) string { return fmt.Sprintf("_x%X", []rune(s)[0]) }

// fixedNamespace returns the namespaces that all tables of a root's template are in.
func (s settings) fixedNamespace() []string {
	name := s.identifier()
	return name[:max(0, slices.IndexFunc(name, func(part string) bool {
		return strings.Contains(part, "{schema}") || strings.Contains(part, "{table}")
	}))]
}

// Options that Constrain adds for the table that create_table creates. Users cannot set them.
const requiredOption, keyOption = "source_not_null", "source_primary_key"

// settingsOf reads a place that Expand, Root or Member has returned.
func (c connector) settingsOf(at stage.Place) (settings, map[string]any, error) {
	to := at.To
	if at.Tables != "" {
		to = withTable(to, "table", at.Tables)
	}

	// Take out the internal options, which readSettings would reject.
	given := options.Join(at.Reach, at.Shape)
	required, _ := decode.Strings(given[requiredOption])
	key, _ := decode.Strings(given[keyOption])
	edits, edited := given[editsOption].(string)
	delete(given, editsOption)
	delete(given, requiredOption)
	delete(given, keyOption)

	s, given, err := c.readSettings(to, given)
	s.required = required
	s.key = key
	s.spillDir = at.TempDir
	if s.mode == modeUpsert {
		s.required = slices.Concat(required, s.primaryKey)
		s.key = s.primaryKey
	}
	if err == nil && edited {
		err = json.Unmarshal([]byte(edits), &s.edits)
	}
	return s, given, err
}

// constrained returns the schema of a new table with the source's NOT NULL columns and primary key. The
// key is left out unless all of its fields can be identifiers: required, primitive and not floating-point.
func (s settings) constrained(fields []iceberg.NestedField) *iceberg.Schema {
	for i, f := range fields {
		fields[i].Required = f.Required || slices.Contains(s.required, f.Name)
	}

	var ids []int
	for _, name := range s.key {
		f, found := findField(fields, name)
		if !found || !canIdentify(f) {
			return iceberg.NewSchema(0, fields...)
		}
		ids = append(ids, f.ID)
	}
	return iceberg.NewSchemaWithIdentifiers(0, ids, fields...)
}

func canIdentify(f iceberg.NestedField) bool {
	isFloat := f.Type.Equals(iceberg.Float32Type{}) || f.Type.Equals(iceberg.Float64Type{})
	return f.Required && childrenOf(f) == nil && !isFloat
}
