//go:build integration

package transform

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
)

// The arguments and filters of the random aggregates. The sums of these numbers fit both engines' types.
// The floats are small, because DuckDB's sum loses the digits that are left when large ones cancel out.
var (
	summable = strings.Split("i8;i32;i64;u8;u32;u64;k;d4;d18;d4 * k;d4 + i32;k / 7;d4::DOUBLE;d4::FLOAT;g * 0;abs(k);length(s);coalesce(d4, 1.5)", ";")
	ordered  = strings.Split("d38;f;g;s;u;n;d;ts;tm;b;lower(s);ts + INTERVAL 1 DAY", ";")
	filters  = strings.Split(";;;b;k > 0;s IS NULL;d4 BETWEEN -3 AND 2 OR u = 'a';d >= '2026-01-01' AND NOT b;k > 100;s LIKE '%a%'", ";")
)

func randomAggregate(random *rand.Rand) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	text := pick(
		"count(*)",
		pick("count", "min", "max")+"("+pick(ordered...)+")",
		pick("count", "min", "max")+"("+pick(summable...)+")",
		"sum("+pick(summable...)+")",
		pick("sum", "avg")+"("+pick(summable...)+")",
	)
	if filter := pick(filters...); filter != "" {
		text += " FILTER (WHERE " + filter + ")"
	}
	return text
}

// aggregatesInDuckDB returns the text of each aggregate over the table t that script creates.
func aggregatesInDuckDB(t *testing.T, script string, aggregates []string) (values []string) {
	var list []string
	for _, a := range aggregates {
		list = append(list, fmt.Sprintf("coalesce((%s)::VARCHAR, 'NULL')", a))
	}

	cmd := exec.Command("duckdb", "-batch", "-bail", "-init", os.DevNull, "-list", "-noheader")
	cmd.Stdin = strings.NewReader(script + "SELECT to_json([" + strings.Join(list, ", ") + "]) FROM t;")
	out, err := cmd.CombinedOutput()
	if err == nil {
		err = json.Unmarshal(out, &values)
	}
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return values
}

// TestDuckDBRandomAggregates adds batches of random sizes, stores and merges their partials in random
// order, and compares the results with those of one query.
func TestDuckDBRandomAggregates(t *testing.T) {
	random := rand.New(rand.NewPCG(*seed, 1))
	var scope Scope
	var batches []columnar.Batch
	var script string
	for i := range 12 {
		var batch columnar.Batch
		var statements string
		scope, batch, statements = sampleTable(t, random, 1+random.IntN(20))
		if i > 0 {
			statements = statements[strings.Index(statements, "INSERT"):]
		}
		batches = append(batches, batch)
		script += statements
	}

	aggregates := make([]string, *expressions)
	for i := range aggregates {
		aggregates[i] = randomAggregate(random)
	}

	for i, want := range aggregatesInDuckDB(t, script, aggregates) {
		checks, err := CompileChecks([]string{aggregates[i] + " IS NULL"}, scope, nil)
		if err != nil {
			t.Fatal(err)
		}

		var all Partials
		for _, n := range random.Perm(len(batches)) {
			partials, err := checks.Add(nil, &batches[n], nil)
			if err != nil {
				t.Fatalf("%s: %v", aggregates[i], err)
			}
			all = checks.Merge(all, stored(t, partials))
		}

		a, row := checks.aggregates[0], &columnar.Batch{}
		v, _ := a.finish(all[0], row)
		if !equalsDuckDB(t, row, &v, a.result.Type, want) {
			t.Errorf("seed %d: %s is %s, but %s in DuckDB", *seed, aggregates[i], valueText(row, &v, a.result.Type), want)
		}
	}
}

// equalsDuckDB compares the only value of v with DuckDB's text of one. Only floats may differ, by the
// rounding errors of DuckDB's sums.
func equalsDuckDB(t *testing.T, row *columnar.Batch, v *columnar.Vector, typ columnar.Type, want string) bool {
	switch {
	case v.Nulls > 0 || want == "NULL":
		return v.Nulls > 0 && want == "NULL"
	case typ.Kind.Spans():
		return string(row.Bytes(v.Str[0])) == want
	case isFloat(typ):
		x, _ := strconv.ParseFloat(valueText(row, v, typ), 64)
		y, err := strconv.ParseFloat(strings.Replace(want, "-nan", "nan", 1), 64)
		return err == nil && (x == y || math.IsNaN(x) && math.IsNaN(y) || math.Abs(x-y) <= 1e-9*max(1, math.Abs(y)))
	}

	var theirs columnar.Vector
	if err := theirs.Parse(typ, []byte(want)); err != nil {
		t.Fatalf("%s: %v", want, err)
	}
	return ordering(typ)(cell{v, row, 0}, cell{&theirs, row, 0}) == 0
}
