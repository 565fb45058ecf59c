package edits

import (
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

const runID = "20261130t010000z7f3a9c1e"

// command is a Command that tests edit.
type command struct {
	plan.Plan
	key   string
	again int
}

type edit func(*command)

func commandWith(edits ...edit) command {
	c := command{Plan: plan.Plan{
		Name:     "orders",
		Source:   plan.Source{Path: "/in/orders.csv", Format: "csv"},
		Infer:    true,
		Sinks:    []plan.Sink{{To: "/lake/orders", Format: "parquet", Ext: "parquet"}},
		Subtasks: 2,
		Identity: &runstate.JobIdentity{},
	}}
	for _, e := range edits {
		e(&c)
	}
	return c
}

func key(text string) edit     { return func(c *command) { c.key = text } }
func source(path string) edit  { return func(c *command) { c.Source.Path = path } }
func to(address string) edit   { return func(c *command) { c.Sinks[0].To = address } }
func where(text string) edit   { return func(c *command) { c.Where = text } }
func selects(text string) edit { return func(c *command) { c.Select = text } }
func query(text string) edit   { return func(c *command) { c.Source.Query = text } }
func expects(rows int64) edit  { return func(c *command) { c.ExpectRows = &rows } }

func shape(name string, value any) edit {
	return func(c *command) { c.Sinks[0].Shape = map[string]any{name: value} }
}

func region(value string) edit {
	return func(c *command) {
		c.Identity.Variables = map[string]string{"region": value}
		c.Source.Params = c.Identity.Variables
		c.Sinks[0].To = "/lake/eu-orders/" + value
	}
}

func tuned(c *command) {
	c.Subtasks = 8
	c.Checkpoint.Rows = 10
	c.Sinks[0].Marker = "_SUCCESS"
	c.Sinks[0].Options = map[string]any{"compression": "zstd"}
	c.Sinks[0].Reach = map[string]any{"timeout": "1m"}
}

func declared(c *command) { c.Types = []runstate.Column{{Name: "zip", Type: "string"}} }
func asCSV(c *command)    { c.Sinks[0].Format, c.Sinks[0].Ext = "csv", "csv" }
func unparsed(c *command) { c.Sinks[0].Format = passthrough }
func byFiles(c *command)  { c.Incremental = &plan.Incremental{} }
func alsoTo(c *command)   { c.Sinks = append(c.Sinks, plan.Sink{To: "/archive", Format: "csv"}) }

func TestFind(t *testing.T) {
	type edits = []edit
	for _, tt := range []struct {
		name        string
		both        edits
		before, now edits
		interrupted bool
		sameFiles   bool
		leftFor     []string
		want        []string
	}{
		// The same key.
		{name: "tuning", both: edits{key("k")}, now: edits{tuned}},
		{name: "a variable", both: edits{key("k")}, before: edits{region("eu")}, now: edits{region("us")}},
		{name: "a destination", both: edits{key("k")}, now: edits{to("/lake/sales")}, want: []string{Destination}},
		{name: "a second destination", both: edits{key("k")}, now: edits{alsoTo}, want: []string{Destination}},
		{name: "moved files", both: edits{key("k")}, now: edits{source("/done/orders.csv")}, sameFiles: true},
		{name: "a source", both: edits{key("k")}, now: edits{source("/in/sales.csv")}, want: []string{Source}},
		{name: "a date", both: edits{key("k")}, before: edits{where("day = '2026-11-29'")}, now: edits{where("day = '2026-11-30'")}, want: []string{Filter}},
		{name: "a type", both: edits{key("k")}, now: edits{declared}, want: []string{Columns}},
		{name: "a guard", both: edits{key("k")}, now: edits{expects(5)}, want: []string{RowChecks}},
		{name: "a format", both: edits{key("k")}, now: edits{asCSV}, want: []string{Format}},
		{name: "the end of passthrough", both: edits{key("k"), asCSV}, before: edits{unparsed}, now: edits{where("ok")}, want: []string{Filter}},
		{name: "a scope", both: edits{key("k")}, now: edits{shape("replace_where", "id = 1")}, want: []string{"replace_where"}},
		{name: "--again", both: edits{key("k")}, before: edits{func(c *command) { c.again = 1 }}, want: []string{"--again"}},
		{name: "a database user", both: edits{key("k")}, before: edits{to("postgres://a@db/x?table=t")}, now: edits{to("postgres://b@db/x?table=t")}},

		// No key.
		{name: "tonight's dates",
			before: edits{source("/in/20261129.csv"), to("/lake/year=2026/month=11/day=29"), where("at < '2026-11-30 01:00:07'")},
			now:    edits{source("/in/20261130.csv"), to("/lake/year=2026/month=11/day=30"), where("at < '2026-12-01 01:00:02'")}, interrupted: true},
		{name: "names in dates", before: edits{to("/lake/2026-Nov-30/Mon")}, now: edits{to("/lake/2026-Dec-01/Tue")}},
		{name: "a date for the same files", before: edits{where("day > '2026-11-02'")}, now: edits{where("day > '2026-11-20'")}, sameFiles: true},
		{name: "a wrong date for the same files", before: edits{where("day > '2026-11-02'")}, now: edits{where("day > '2026-11-20'")},
			sameFiles: true, interrupted: true, want: []string{Filter}},
		{name: "Unix time", before: edits{to("/lake/1795914000")}, now: edits{to("/lake/1796000400")}},
		{name: "a number", before: edits{where("id > 2000")}, now: edits{where("id > 2001")}, want: []string{Filter}},
		{name: "a numbered table", before: edits{to("/lake/t1")}, now: edits{to("/lake/t2")}, want: []string{Destination}},
		{name: "a loop", before: edits{expects(5)}, now: edits{source("/in/sales.csv"), expects(7)}},
		{name: "a wrong file", now: edits{source("/in/sales.csv")}, interrupted: true, want: []string{Source}},
		{name: "a file and a filter", now: edits{source("/in/sales.csv"), where("id > 1")}, want: []string{Filter, Source}},
		{name: "a new key", now: edits{key("k")}, want: []string{"--key"}},
		{name: "a position", now: edits{byFiles}, want: []string{"incremental"}},
		{name: "a position's date", both: edits{byFiles}, before: edits{where("day > '2026-11-29'")}, now: edits{where("day > '2026-11-30'")}, want: []string{Filter}},

		// Another key.
		{name: "tonight's line",
			before: edits{key("1"), source("/in/a.csv"), to("/lake/9"), where("kind = 'a'"), selects("*, 'a.csv' AS file")},
			now:    edits{key("2"), source("/in/b.csv"), to("/lake/10"), where("kind = 'b'"), selects("*, 'b.csv' AS file"), asCSV}, interrupted: true},
		{name: "the key in a path", before: edits{key("e"), to("/lake/orders/e")}, now: edits{key("w"), to("/lake/orders/w")}},
		{name: "names in tonight's line",
			before: edits{key("1"), to("/lake/30Nov2026_Monday"), selects("*, 'Mon' AS day")},
			now:    edits{key("2"), to("/lake/01Dec2026_Tuesday"), selects("*, 'Tue' AS day")}},
		{name: "names that only begin alike", before: edits{key("1"), to("/lake/Marx")}, now: edits{key("2"), to("/lake/Decx")}, want: []string{Destination}},
		{name: "no key now", before: edits{key("1")}},
		{name: "a mask", before: edits{key("1")}, now: edits{key("2"), selects("* EXCLUDE (email)")}, want: []string{SelectList}},
		{name: "a query's columns", before: edits{key("1"), query("SELECT id, email FROM t")}, now: edits{key("2"), query("SELECT id FROM t")}, want: []string{SelectList}},
		{name: "a query's filter", before: edits{key("1"), query("SELECT id FROM t")}, now: edits{key("2"), query("SELECT id FROM t WHERE ok")}},
		{name: "a mode", before: edits{key("1"), shape("mode", "replace")}, now: edits{key("2"), shape("mode", "append")}, want: []string{Mode}},
		{name: "a partner", before: edits{key("1")}, now: edits{key("2"), to("/lake/sales")}, want: []string{Destination}},
		{name: "a filter that was corrected", before: edits{key("1")}, now: edits{key("2"), where("ok")}, leftFor: []string{Filter}, want: []string{Filter}},
		{name: "a filter that was restored", before: edits{key("1")}, now: edits{key("2"), asCSV}, leftFor: []string{Filter}},
	} {
		before, now := commandWith(slices.Concat(tt.both, tt.before)...), commandWith(slices.Concat(tt.both, tt.now)...)
		b := &runstate.Begun{Run: runID, Key: before.key, Again: before.again, PlanDigest: digest(t, before.Plan)}
		if before.Incremental != nil {
			b.Position = &runstate.Position{}
		}
		before.Columns = []runstate.Column{{Name: "id", Type: "int64"}} // as inferred

		c := Command{Plan: now.Plan, Digest: digest(t, now.Plan), Key: now.key, Again: now.again, SameFiles: tt.sameFiles}
		got := Find(c, Run{Begun: b, Plan: before.Plan, Interrupted: tt.interrupted, LeftFor: tt.leftFor})
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func digest(t *testing.T, p plan.Plan) string {
	t.Helper()
	digest, err := p.Digest()
	if err != nil {
		t.Fatal(err)
	}
	return digest
}
