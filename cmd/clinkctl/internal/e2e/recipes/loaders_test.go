//go:build integration

package recipes_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// A loader is a script of configs/loaders, and a way to read what it has loaded.
type loader struct {
	script, target string
	read           string // Python code that sets rows to those of a query, in which t is a table
}

// lake is a destination whose name a careless loader would take for a pattern, a partition or SQL.
const lake = "it's [a] lake/year=1999/"

// warehouse is a fixture with a loader, and the job sales.
type warehouse struct {
	*fixture
	loader
}

// export runs the job on a CSV text. It writes Parquet by default.
func (w warehouse) export(key, text string, flags ...string) {
	w.T.Helper()
	if !slices.Contains(flags, "--format") {
		flags = append([]string{"--format", "parquet"}, flags...)
	}
	w.WriteFile("sales.csv", text)
	w.exec(0, append([]string{"clinkctl", "run", "--name", "sales", "--from", "sales.csv", "--to", lake, "--key", key}, flags...)...)
}

// load returns the command that loads the backlog. A wrapper runs the script.
func (w warehouse) load(wrapper ...string) []string {
	return slices.Concat([]string{"clinkctl", "load", lake, "--loader", "warehouse", "--wait", "1m", "--"}, wrapper, []string{w.script, w.target})
}

// query returns the rows of a query on a table, as JSON.
func (w warehouse) query(table, query string) string {
	w.T.Helper()
	const before, after = "import json, sys\ntarget, table, query = sys.argv[1:]\n", "\nprint(json.dumps(rows, default=str))"
	return w.python(before+w.read+after, w.target, table, query)
}

// handover returns the object that the script would get for the only export of the backlog.
func (w warehouse) handover() (object map[string]any) {
	w.T.Helper()
	w.exec(0, "clinkctl", "load", lake, "--loader", "capture", "--", "sh", "-c", "cat >handover.json")
	if err := json.Unmarshal([]byte(w.ReadFile("handover.json")), &object); err != nil {
		w.T.Fatal(err)
	}
	return object
}

// deliver runs the script on an object with some fields changed, and returns its standard error.
func (w warehouse) deliver(code int, object, changes map[string]any) string {
	w.T.Helper()
	object = maps.Clone(object)
	maps.Copy(object, changes)
	text, err := json.Marshal(object)
	if err != nil {
		w.T.Fatal(err)
	}
	w.WriteFile("handover.json", string(text))
	return w.exec(code, "sh", "-c", `"$@" <handover.json`, "sh", w.script, w.target).Err
}

// loaderLaws are the tests that every loader must pass.
var loaderLaws = map[string]func(warehouse){
	"kills":    survivesKills,
	"columns":  keepsNamesAndValues,
	"failures": recoversFromFailures,
}

func testLoader(t *testing.T, l loader) {
	t.Parallel()
	for name, law := range loaderLaws {
		t.Run(name, func(t *testing.T) { law(warehouse{newFixture(t), l}) })
	}
}

// survivesKills exports or overwrites a key in each round, and then kills the script or clinkctl.
func survivesKills(w warehouse) {
	type totals struct{ rows, amount int }
	model := map[string]totals{}

	export := func(key string) {
		var text strings.Builder
		var sum totals
		text.WriteString("amount,region\n")
		for i := range 1000 + w.random.IntN(1000) {
			amount := w.random.IntN(1000)
			fmt.Fprintf(&text, "%d,r%d\n", amount, i%8)
			sum = totals{sum.rows + 1, sum.amount + amount}
		}
		w.export(key, text.String(), "--partition-by", "region", "--overwrite")
		model[key] = sum
	}

	// A script spends its first half in imports.
	export("0")
	began := time.Now()
	w.exec(0, w.load()...)
	took := time.Since(began)

	for round, killed := 0, 0; killed < *kills; round++ {
		key := fmt.Sprint((round + 1) / 2) // so every other round overwrites
		export(key)

		delay := took/2 + w.within(took/2)
		var wasKilled bool
		if w.random.IntN(2) == 0 {
			wasKilled = w.kill(delay, w.load()...)
		} else {
			wasKilled = w.killScript(delay)
		}
		if !wasKilled {
			took = delay
			continue
		}
		killed++

		// The export may be half loaded when it is replaced.
		if w.random.IntN(3) == 0 {
			export(key)
		}
		began = time.Now()
		w.exec(0, w.load()...)
		took = max(took, time.Since(began))

		var want totals
		for _, sum := range model {
			want = totals{want.rows + sum.rows, want.amount + sum.amount}
		}
		w.equal(w.query("sales", "SELECT count(*), sum(amount) FROM t"), fmt.Sprintf("[[%d, %d]]", want.rows, want.amount))
	}
	w.T.Log(*kills, "kills")
}

// killScript loads the backlog, and kills the script after a delay. It reports whether it did.
func (w warehouse) killScript(after time.Duration) bool {
	w.T.Helper()
	result := w.Wait(w.start(w.load("timeout", "--foreground", "--preserve-status", "--signal=KILL", fmt.Sprint(after.Seconds()))...))
	if result.Code != 0 {
		result.Says("exit status 137")
	}
	return result.Code != 0
}

// keepsNamesAndValues loads partition columns, NULL and an added column, whose name needs quotes.
func keepsNamesAndValues(w warehouse) {
	const odd = "it's a \"note\"; `x` ?"
	flags := []string{"--partition-by", "region,shop,date(at)", "--on-schema-change", "add", "--type", "at:timestamp"}

	w.export("1", "id,region,shop,at\n1,it's/\\,7,2026-11-30 01:02:03\n2,,,2026-11-30 01:02:03\n", flags...)
	w.exec(0, w.load()...)
	w.export("2", `id,region,shop,at,"`+strings.ReplaceAll(odd, `"`, `""`)+"\"\n3,007,8,2026-12-01 00:00:00,\"\"\n", flags...)
	w.exec(0, w.load()...)

	w.equal(w.query("sales", `SELECT id, region, shop, year("at"), "`+strings.ReplaceAll(odd, `"`, `""`)+`" FROM t ORDER BY id`),
		`[[1, "it's/\\", 7, 2026, null], [2, null, null, 2026, null], [3, "007", 8, 2026, ""]]`)
}

// recoversFromFailures hands the script what clinkctl would after failures that are hard to time.
func recoversFromFailures(w warehouse) {
	const table = "shop.it's \"odd\""
	ids := func() string { return w.query(table, "SELECT id FROM t ORDER BY id") }

	w.export("1", "id,region\n1,eu\n2,us\n", "--partition-by", "region")
	object := w.handover()
	object["table"] = table
	files := object["files"].([]any)

	replaces := []any{object["run"]}
	for i := range 12_000 {
		replaces = append(replaces, fmt.Sprintf("20270101t000000z%08x", i))
	}
	emptied := map[string]any{"run": "emptied", "rows": 0, "files": []any{}, "sizes": []any{}, "partitions": []any{}, "replaces": replaces}

	// An empty export replaces runs that never arrived, before the table exists.
	first := maps.Clone(emptied)
	first["run"] = "first"
	first["replaces"] = replaces[1:3]
	w.deliver(0, object, first)

	if got := w.deliver(1, object, map[string]any{"rows": 3}); !strings.Contains(got, "have 2 rows, but should have 3") {
		w.T.Errorf("a wrong count gives %s", got)
	}
	if got := w.deliver(1, object, map[string]any{"files": []any{w.Path("sales.xlsx"), files[1]}}); !strings.Contains(got, "Parquet") {
		w.T.Errorf("another format gives %s", got)
	}
	w.deliver(1, object, map[string]any{"files": []any{files[0], w.Path("missing.parquet")}})

	w.deliver(0, object, nil)
	w.deliver(0, object, nil)
	w.equal(ids(), "[[1], [2]]")

	// Another table of the same run has its own receipt.
	w.deliver(0, object, map[string]any{"table": "other"})
	w.deliver(0, object, emptied)
	w.equal(ids(), "[]")
	w.equal(w.query("other", "SELECT count(*) FROM t"), "[[2]]")
}
