package postgres

import (
	"context"
	"encoding/json"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
)

// columnPair is a column at the source and at the destination.
type columnPair struct {
	name   string
	source tabledef.Source
	own    column // zero if the table lacks it
	found  candidates
}

// candidates is what the destination has under the names of a source column's type and collation.
type candidates struct {
	Position int `json:"position"` // of the column

	TypeSchema    string   `json:"type_schema"` // where an enum belongs
	MayCreateType bool     `json:"may_create_type"`
	TypeExists    bool     `json:"type_exists"`
	IsUsableEnum  bool     `json:"is_usable_enum"`
	OwnsType      bool     `json:"owns_type"`
	TypeComment   string   `json:"type_comment"`
	Labels        []string `json:"labels"`

	ExtensionSchema    string `json:"extension_schema"` // "" unless the role can use the extension's type
	ExtensionIsVisible bool   `json:"extension_is_visible"`

	CollationSchema    string `json:"collation_schema"`
	MayCreateCollation bool   `json:"may_create_collation"`
	CollationExists    bool   `json:"collation_exists"`
	Nondeterministic   bool   `json:"nondeterministic"`
	DatabaseLocale     string `json:"database_locale"`
}

// candidatesQuery returns the candidates for each element of the JSON array arg2, for a table with
// the qualified name arg1. The table's schema may not exist yet, in which case the job creates it.
var candidatesQuery = `SELECT json_build_object('position', w -> 'position',
		'type_schema', type_home, 'may_create_type', coalesce(has_schema_privilege(tn.oid, 'CREATE'), true),
		'type_exists', t.oid IS NOT NULL OR ARRAY[type_home, w #>> '{source,type,name}'] = parse_ident(arg1),
		'is_usable_enum', t.typtype = 'e' AND has_type_privilege(t.oid, 'USAGE'),
		'owns_type', pg_has_role(t.typowner, 'USAGE'), 'type_comment', obj_description(t.oid, 'pg_type'),
		'labels', (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid),
		'extension_schema', x.nspname, 'extension_is_visible', pg_type_is_visible(x.oid),
		'collation_schema', collation_home, 'collation_exists', c.oid IS NOT NULL, 'nondeterministic', NOT c.collisdeterministic,
		'may_create_collation', collation_home <> 'pg_catalog' AND coalesce(has_schema_privilege(cn.oid, 'CREATE'), true)
			AND EXISTS (SELECT FROM pg_collation WHERE collname = 'und-x-icu' AND pg_collation_is_visible(oid)),
		'database_locale', ` + dbconn.PostgresLocale + `)
	FROM jsonb_array_elements(arg2::jsonb) w
		CROSS JOIN LATERAL (SELECT ` + homeSchema("type") + ` AS type_home, ` + homeSchema("collation") + ` AS collation_home OFFSET 0) homes
		LEFT JOIN pg_namespace tn ON tn.nspname = type_home::name
		LEFT JOIN LATERAL (SELECT * FROM pg_type WHERE typnamespace = tn.oid AND typname = (w #>> '{source,type,name}')::name OFFSET 0) t ON true
		LEFT JOIN LATERAL (SELECT y.oid, nspname FROM pg_type y JOIN pg_namespace n ON n.oid = y.typnamespace
				JOIN pg_depend ON classid = 'pg_type'::regclass AND objid = y.oid AND deptype = 'e' JOIN pg_extension e ON e.oid = refobjid
			WHERE y.typname = (w #>> '{source,type,name}')::name AND extname = (w #>> '{source,extension}')::name
				AND has_schema_privilege(n.oid, 'USAGE') AND has_type_privilege(y.oid, 'USAGE') LIMIT 1) x ON true
		LEFT JOIN pg_namespace cn ON cn.nspname = collation_home::name
		LEFT JOIN LATERAL (SELECT * FROM pg_collation WHERE collnamespace = cn.oid AND collname = (w #>> '{source,collation,name}')::name
			AND collencoding IN (-1, pg_char_to_encoding(getdatabaseencoding())) LIMIT 1) c ON true`

// homeSchema returns the expression for the schema in which a column's "type" or "collation"
// belongs. That is the first of these:
//
//   - where the column's present one is, if it has the same name;
//   - the source's schema for it, if the table has kept its schema too, so that the tables of
//     several schemas share it;
//   - the table's schema.
func homeSchema(object string) string {
	field := func(side, name string) string { return "(w #>> '{" + side + "," + object + "," + name + "}')" }
	return `CASE WHEN ` + field("own", "name") + ` = ` + field("source", "name") + ` THEN ` + field("own", "schema") + `
		WHEN ` + field("source", "schema") + ` = 'pg_catalog' OR w #>> '{source,table_schema}' = (parse_ident(arg1))[1]
			AND EXISTS (SELECT FROM pg_namespace n WHERE nspname = ` + field("source", "schema") + `::name
				AND has_schema_privilege(n.oid, 'CREATE') AND has_schema_privilege(n.oid, 'USAGE')) THEN ` + field("source", "schema") + `
		ELSE (parse_ident(arg1))[1] END`
}

// findCandidates sets the field found of the pairs that need it.
func findCandidates(ctx context.Context, lookup lookupFunc, table relation, pairs []columnPair) error {
	wanted := []map[string]any{}
	for i, p := range pairs {
		if p.source.Column != (tabledef.Column{}) || p.source.DatabaseLocale != "" {
			wanted = append(wanted, map[string]any{"position": i, "source": p.source, "own": p.own.kept})
		}
	}
	argument, err := json.Marshal(wanted)
	if err != nil {
		return err
	}

	rows, err := lookup(ctx, candidatesQuery, table.name, string(argument))
	if err != nil {
		return err
	}

	for _, text := range rows.Values() {
		var found candidates
		if err := json.Unmarshal([]byte(text), &found); err != nil {
			return err
		}
		pairs[found.Position].found = found
	}
	return nil
}
