package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

func anyTable(t *testing.T, options map[string]any) stage.Place {
	t.Helper()
	at, err := expand("postgres://etl:secret@db/shop?sslmode=require&table=x", options, 0)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func TestMemberNames(t *testing.T) {
	at := anyTable(t, nil)
	for _, c := range []struct{ template, table, root, want string }{
		{"shop.{table}", "orders", "shop.{table}", "shop.orders"},
		{`SHOP."{table}"`, "orders", "shop.{table}", "shop.orders"},
		{"{schema}.{table}", "Order", "{schema}.{table}", `"Src"."Order"`},
		{"RAW_{table}", "a.b", "raw_{table}", `"raw_a.b"`},
		{"{table}", `x"; DROP TABLE y; --`, "{table}", `"x""; DROP TABLE y; --"`},
		{"{table}", "{schema}", "{table}", `"{schema}"`},
		{"{table}", "1st", "{table}", `"1st"`},
		{`"a.""B"."É-{schema}-{table}"`, "t", `"a.""B"."É-{schema}-{table}"`, `"a.""B"."É-Src-t"`},
		{"É_{table}", "t", `"É_{table}"`, `"É_t"`},
		{"{table}", strings.Repeat("x", 63), "{table}", strings.Repeat("x", 63)},
		{"a{table}", strings.Repeat("x", 63), "a{table}", "longer than PostgreSQL's limit"},
		{"clinkctl_{table}", "commits", "clinkctl_{table}", "reserved"},
		{"shop.orders", "t", "", "include {table}"},
		{"raw-{table}", "t", "", "invalid table name"},
		{"a.b.{table}", "t", "", "invalid table name"},
	} {
		root, _ := newTableSets().Root(at, c.template)
		member, err := newTableSets().Member(at, c.template, stage.SourceTable{Schema: "Src", Name: c.table})
		_, template := upsert.CutTable(root.To)
		_, name := upsert.CutTable(member.To)
		if template != c.root || name != c.want && !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got root %s, member %s, error %v", c, template, name, err)
		}
		if err == nil && (member.Under != root.To || member.URL != root.URL || !strings.Contains(root.URL, "secret") || strings.Contains(member.To+root.To, "secret")) {
			t.Errorf("%+v: root %+v, member %+v", c, root, member)
		}
	}
}

func TestMemberOptions(t *testing.T) {
	keyed := stage.SourceTable{Name: "t", PrimaryKey: []string{"id"}, NotNull: []string{"v"}}
	for _, c := range []struct {
		options map[string]any
		table   stage.SourceTable
		want    string // Reach and Shape, or a part of the error
	}{
		{map[string]any{"create_table": true}, keyed, "map[create_table:true] map[mode:append]"},
		{map[string]any{"mode": "replace"}, keyed, "map[] map[mode:replace]"},
		{map[string]any{"mode": "replace", "create_table": true}, keyed, "map[create_table:true new_primary_key:[id] not_null:[v]] map[mode:replace]"},
		{map[string]any{"mode": "upsert"}, keyed, "map[] map[mode:upsert primary_key:[id]]"},
		{map[string]any{"mode": "upsert", "primary_key": []any{"k"}}, keyed, "map[] map[mode:upsert primary_key:[k]]"},
		{map[string]any{"mode": "upsert"}, stage.SourceTable{Name: "t"}, "set primary_key"},
		{map[string]any{"two_phase": "on"}, keyed, "two_phase: on cannot be used"},
		{map[string]any{"on_constraint": "reject"}, keyed, "on_constraint: reject cannot be used"},
	} {
		at := anyTable(t, c.options)
		before := fmt.Sprint(at)
		member, err := newTableSets().Member(at, "{table}", c.table)
		if got := fmt.Sprint(member.Reach, member.Shape, err); !strings.Contains(got, c.want) || fmt.Sprint(at) != before {
			t.Errorf("%v: got %s from %v, want %s", c.options, got, at, c.want)
		}
	}
}
