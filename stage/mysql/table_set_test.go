package mysql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

func place(t *testing.T, options map[string]any) stage.Place {
	t.Helper()
	options["table"] = "x"
	at, err := expand("mariadb://etl:secret@db/shop?ssl-mode=DISABLED", options, 0)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func TestMemberNames(t *testing.T) {
	at := place(t, map[string]any{})
	for _, c := range []struct{ template, name, want string }{
		{"{table}", "Orders", "Orders"},
		{"shop.{table}", "Orders", "Orders"},
		{"`shop`.`{table}`", "Orders", "Orders"},
		{"other.{schema}_{table}", "{schema}", "other.s_{schema}"},
		{"{schema}.{table}", "a.b`; DROP", "s.`a.b``; DROP`"},
		{"{table}", "{table}", "{table}"},
		{"{table}", strings.Repeat("é", 64), strings.Repeat("é", 64)},
	} {
		member, err := newTableSets().Member(at, c.template, stage.SourceTable{Schema: "s", Name: c.name})
		root, _ := newTableSets().Root(at, c.template)
		if _, got := upsert.CutTable(member.To); err != nil || got != c.want || member.Under != root.To || member.To == root.To || member.URL != root.URL {
			t.Errorf("%s with %q: %+v, %v; want the table %s", c.template, c.name, member, err, c.want)
		}
	}
}

func TestInvalidMembers(t *testing.T) {
	for _, c := range []struct {
		template, name string
		options        map[string]any
		want           string
	}{
		{"a_{table}", strings.Repeat("n", 63), map[string]any{}, "65 characters"},
		{"{table}", "a ", map[string]any{}, "ends with a space"},
		{"clinkctl_{table}", "Metadata", map[string]any{}, "reserved"},
		{"{schema}", "a", map[string]any{}, "must contain {table}"},
		{"a.b.{table}", "a", map[string]any{}, "invalid table name"},
		{"{table}", "a", map[string]any{"mode": "upsert"}, "set primary_key"},
		{"{table}", "a", map[string]any{"on_constraint": "reject"}, "on_constraint"},
	} {
		if _, err := (newTableSets()).Member(place(t, c.options), c.template, stage.SourceTable{Name: c.name}); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with %q: %v; want %q", c.template, c.name, err, c.want)
		}
	}
}

func TestMemberKeys(t *testing.T) {
	source := stage.SourceTable{Name: "t", PrimaryKey: []string{"id"}, NotNull: []string{"v"}}
	for want, options := range map[string]map[string]any{
		"map[mode:append] map[atomic_append:true create_table:true] exactly_once":                                        {"create_table": true},
		"map[mode:replace] map[atomic_append:true create_table:true new_not_null:[v] new_primary_key:[id]] exactly_once": {"create_table": true, "mode": "replace"},
		"map[mode:upsert primary_key:[id]] map[atomic_append:true] effectively_once":                                     {"mode": "upsert"},
		"map[mode:upsert primary_key:[k]] map[atomic_append:true create_table:true new_not_null:[v]] effectively_once":   {"create_table": true, "mode": "upsert", "primary_key": []any{"k"}},
	} {
		at, err := newTableSets().Member(place(t, options), "{table}", source)
		if got := fmt.Sprint(at.Shape, " ", at.Reach, " ", sqlsink.Capabilities(at).Guarantee); err != nil || got != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}
