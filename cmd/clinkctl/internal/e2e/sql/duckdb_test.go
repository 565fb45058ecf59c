//go:build integration

package sql

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var filters = flag.Int("filters", 100, "random filters to compare with DuckDB")

func TestDuckDBScripts(t *testing.T) { runScripts(t, "testdata/duckdb") }

func TestDuckDBKills(t *testing.T) {
	testKills(t, "SELECT id FROM orders JOIN orders o USING (id) GROUP BY id HAVING id % 10 = {key} AND id NOT BETWEEN 50 AND 149", `"rows": 20`, "run")
}

func TestDuckDBBinderErrors(t *testing.T) {
	t.Parallel()
	outside := harness.NewWorkspace(t).Path("orders.csv")
	for _, c := range []struct{ sql, want string }{
		{script("id BIGINT", files+", ^oops=1", "SELECT sum(id) /* c */ FROM o\n  WHERE name = {key} GROUP BY ^nope"), "unknown sink option|nope"},
		{withFilter("^GROUP BY id"), "syntax error"},
		{withQuery("^SELECT id, count(*) FROM o GROUP BY id"), "column count"},
		{script("a BIGINT, b BIGINT", files, "^^SELECT max(day), avg(id) FROM o"), "is DATE|is DOUBLE"},
		{script("a DECIMAL(18,2), b DECIMAL(18,2)", files, "^^SELECT avg(amount), sum(amount) / 2 FROM o"), "through a float|through a float"},
		{withQuery("^SELECT id FROM read_csv('" + outside + "')"), "only the tables that the job declares"},
	} {
		checkErrors(t, c.sql, c.want)
	}
}

// family is a set of columns and literals that can be compared with each other.
type family struct {
	columns  [][3]string // name, type and values
	literals string
}

var families = []family{
	{[][3]string{{"a", "TINYINT", "-128|-1|0|1|2|127"}, {"b", "BIGINT", "-9223372036854775808|0|1|2|9007199254740993"},
		{"c", "UINTEGER", "0|2|4294967295"}, {"d", "UBIGINT", "1|18446744073709551615"},
		{"e", "DECIMAL(9,2)", "-2.50|0|1|1.25|1.50|2.50"}, {"f", "DECIMAL(30,4)", "-1.5|1.25|9007199254740992"}},
		"0|1|-1|2|3|1.5|1.3|1.251|-2.5|128|4294967295|9007199254740992|18446744073709551615|e::INT|CAST(e AS DECIMAL(5,1))|TRY_CAST(b AS SMALLINT)"},
	{[][3]string{{"g", "DOUBLE", "-Infinity|-0.0|0.1|1.5|2.5|NaN|Infinity"}}, "0|0.1|1.5|1e300|'NaN'::DOUBLE|a::DOUBLE|h::DOUBLE"},
	{[][3]string{{"h", "FLOAT", "0|0.1|1.5|NaN"}}, "0|0.1|1.5|a"},
	{[][3]string{{"s", "VARCHAR", "a|ab|abab|A|é|aéb|a%|a_b|it's|1|a\\b"}, {"u", "VARCHAR", "a|%b|_|é%"}}, "''|'a'|'ab'|'é'|'it''s'|a::VARCHAR"},
	{[][3]string{{"day", "DATE", "1969-12-31|2026-01-01|2026-01-02"}, {"ts", "TIMESTAMP", "1969-12-31 23:59:59|2026-01-01 00:00:00|2026-01-01 13:00:00.000001"},
		{"tz", "TIMESTAMPTZ", "2026-01-01 01:00:00+01:00|2026-01-01 23:00:00-05:00"}},
		"DATE '2026-01-01'|TIMESTAMP '2026-01-02'|TIMESTAMP '2026-01-01 13:00:00'|ts::DATE|tz::DATE"},
	{[][3]string{{"ok", "BOOLEAN", "true|false"}}, "TRUE|FALSE|(a > 0)"},
	{[][3]string{{"k", "UUID", "00000000-0000-0000-0000-000000000001|f0000000-0000-0000-0000-000000000000"}}, "UUID '70000000-0000-0000-0000-000000000000'"},
}

type generator struct{ *rand.Rand }

func (g generator) pick(choices string) string {
	all := strings.Split(choices, "|")
	return all[g.IntN(len(all))]
}

func (g generator) filter(depth int) string {
	f := families[max(0, g.IntN(len(families)+2)-2)]
	column := func() string { return f.columns[g.IntN(len(f.columns))][0] }
	operand := func() string {
		return g.pick(strings.Repeat(column()+"|"+g.pick(f.literals)+"|"+g.pick(f.literals)+"|", 4) + "NULL")
	}
	not, compare := g.pick("|NOT "), g.pick("=|<>|!=|<|<=|>|>=")
	switch g.IntN(7 + 4*depth) {
	case 0, 1:
		return fmt.Sprintf("%s %s %s", column(), compare, operand())
	case 2:
		return fmt.Sprintf("%s %s %s", operand(), compare, column())
	case 3:
		return fmt.Sprintf("%s %sIN (%s, %s, %s)", column(), not, operand(), operand(), operand())
	case 4:
		return fmt.Sprintf("%s %sBETWEEN %s AND %s", column(), not, operand(), operand())
	case 5:
		return g.pick(operand() + " IS " + not + "NULL|" + not + "ok")
	case 6:
		const pieces = "|%|%|_|a|b|é|\\|!%|!_"
		pattern := "'" + g.pick(pieces) + g.pick(pieces) + g.pick(pieces) + "'"
		return "s " + not + "LIKE " + g.pick("u|"+pattern+"|"+pattern+" ESCAPE '!'")
	}
	return not + fmt.Sprintf(g.pick("%s|(%s)"), g.filter(depth-1)+g.pick(" AND | OR ")+g.filter(depth-1))
}

func TestDuckDBRandomFilters(t *testing.T) {
	t.Parallel()
	g, w := generator{rand.New(rand.NewPCG(*seed, 0))}, harness.NewWorkspace(t)
	columns, rows := "id INT", make([]string, 100)
	for i := range rows {
		rows[i] = fmt.Sprint(i)
	}
	for _, f := range families {
		for _, c := range f.columns {
			columns += ", " + c[0] + " " + c[1]
			for i := range rows {
				rows[i] += "," + g.pick("|"+c[2])
			}
		}
	}
	w.WriteFile("t.csv", strings.Join(rows, "\n"))
	w.WriteFile("job.sql", fmt.Sprintf(`CREATE TABLE t (%[1]s) WITH (connector='csv', path='%[2]s/t.csv', header=false);
		CREATE TABLE o (%[1]s) WITH (connector='csv', path='%[2]s/o/', header=false); INSERT INTO o SELECT * FROM t`, columns, w.Dir))
	preview := func(where string) string {
		return call(w, "preview", w.Path("job.sql"), "--rows", "100", "--where", where).Exits(0, "").Out
	}
	all := strings.SplitAfter(preview("TRUE"), "\n")

	var script strings.Builder
	fmt.Fprintf(&script, "SET autoinstall_known_extensions = false; SET TimeZone = 'UTC'; CREATE TABLE t (%s); COPY t FROM '%s' (AUTO_DETECT false);\n", columns, w.Path("t.csv"))
	conditions := make([]string, *filters)
	for i := range conditions {
		conditions[i] = g.filter(i % 4)
		fmt.Fprintf(&script, "SELECT coalesce(list(id ORDER BY id) FILTER (%s), []) FROM t;\n", conditions[i])
	}
	cmd := exec.Command("duckdb", "-batch", "-bail", "-init", os.DevNull, "-list", "-noheader")
	cmd.Stdin, cmd.Stderr = strings.NewReader(script.String()), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	answers, selective := json.NewDecoder(strings.NewReader(string(out))), 0
	for _, where := range conditions {
		var ids []int
		if err := answers.Decode(&ids); err != nil {
			t.Fatal(err)
		}
		want := ""
		for _, id := range ids {
			want += all[id]
		}
		if got := preview(where); got != want {
			t.Errorf("seed %d: %s keeps %d rows, which differ from DuckDB's %d", *seed, where, strings.Count(got, "\n"), len(ids))
		}
		if len(ids)%len(rows) > 0 {
			selective++
		}
	}
	t.Logf("seed %d: %d of %d filters keep some rows but not all", *seed, selective, *filters)
	if selective < *filters/2 {
		t.Error("too many filters are trivial")
	}
}
