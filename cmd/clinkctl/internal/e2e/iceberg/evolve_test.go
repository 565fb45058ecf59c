//go:build integration && !slim

package iceberg

import (
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// load exports a text under its file name as the key.
func (f *fixture) load(code int, name, text string, flags ...string) harness.Result {
	f.T.Helper()
	f.WriteFile(name, text)
	return f.run(code, append([]string{"--name", "job", "--from", f.Path(name), "--key", name, "--checkpoint-rows", "100000"}, flags...)...)
}

func (f *fixture) rejecting(flags ...string) []string {
	return append(flags, "--on-bad-row", "reject", "--rejects-to", f.Path("rejects"))
}

func rowsOf(columns string) string {
	return "[tuple(map(str, r.values())) for r in t.scan().to_arrow().sort_by('id').select([" + columns + "]).to_pylist()]"
}

// Iceberg cannot turn an integer into a decimal, so kg is declared.
func TestFeed(t *testing.T) {
	for _, format := range []string{"csv", "ndjson"} {
		f, nights := newFixture(t, "sqlite"), harness.Feed(format)
		// A commit needs a table. The next night takes the key, which would otherwise stay missing.
		f.load(64, nights[0].Name, nights[0].Text, "--key", nights[1].Name).Says("the source is empty")
		for _, n := range nights[1:] {
			f.load(0, n.Name, n.Text, f.rejecting("--on-schema-change", "evolve", "--type", "kg:decimal(18,6)")...)
		}
		f.expect(`len(a := t.scan().to_arrow()), sum(a["kg"].to_pylist()), sep="|"`, harness.FeedTotals(nights))
		f.expect(`[t.scan().to_arrow()[c].drop_null().length() for c in ("fee", "coupon", "channel")]`, "[239, 199, 79]")
	}
}

func TestImpossibleWidening(t *testing.T) {
	f := newFixture(t, "sqlite")
	f.load(0, "a.csv", "id,kg\n1,2\n")
	const text = "id,kg,n\n2,2.5,1\n3,3,1\n"
	f.load(64, "b.csv", text, "--on-schema-change", "evolve").Says("kg")
	f.expect("t.schema().column_names", "['id', 'kg']")
	f.load(0, "b.csv", text, f.rejecting("--on-schema-change", "evolve")...)
	f.expect(rowsOf("'kg', 'n'"), "[('2', 'None'), ('3', '1')]")
}

func TestAddedColumn(t *testing.T) {
	f := newFixture(t, "rest")
	f.load(0, "a.csv", "id,c\n1,x\n")
	f.load(64, "b.csv", "id,c,n\n2,y,7\n", "--on-schema-change", "fail").Says("--on-schema-change add")
	plan := f.command("--name", "job", "--from", f.Path("b.csv"))
	f.call(0, slices.Replace(plan, 0, 1, "plan")...).Prints("ADD COLUMN `n` bigint")
	f.expect("t.schema().column_names", "['id', 'c']")
	f.load(0, "b.csv", "id,c,n\n2,y,7\n")
	f.load(0, "c.csv", "id,c\n3,z\n")
	f.expect(rowsOf("'c', 'n'"), "[('x', 'None'), ('y', '7'), ('z', 'None')]")
	f.load(0, "d.csv", "id,m\n4,8\n", "--on-schema-change", "add", "--mode", "replace")
	f.expect(rowsOf("'n', 'm'"), "[('None', '8')]")
}

func TestTableDecidesParsing(t *testing.T) {
	f := newFixture(t, "sqlite")
	f.load(0, "a.ndjson", `{"id":1,"sku":"AB-1","at":"2026-01-01T00:00:00Z"}`)
	f.load(0, "b.ndjson", `{"id":2,"sku":"AB-1"}`+"\n"+`{"id":3,"sku":7}`)
	f.load(0, "c.ndjson", `{"id":4}`+"\n"+`{"id":5}`+"\n"+`{"id":6,"sku":"late"}`, "--sample-rows", "2")
	f.expect(rowsOf("'sku'"), "[('AB-1',), ('AB-1',), ('7',), ('None',), ('None',), ('late',)]")
	f.load(0, "d.csv", "id,at\n7,2026-01-01 10:00:00\n8,2026-01-01 11:00:00\n9,oops\n", f.rejecting()...)
	f.load(0, "e.csv", "id,at\n10,\n11,\n12,2026-01-01 12:00:00\n", "--sample-rows", "2")
	f.expect(`sorted(at.hour for at in t.scan().to_arrow()["at"].drop_null().to_pylist())`, "[0, 10, 11, 12]")
}
