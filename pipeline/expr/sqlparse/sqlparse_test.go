package sqlparse

import (
	"strings"
	"testing"
)

func TestHints(t *testing.T) {
	for text, want := range map[string]string{
		"count(*) > 1": "only in a .sql job file", "a IN (SELECT 1)": "subqueries work", "a < current_date": "{date}",
		"WHERE a = 1": "remove it", "a && b": "write AND", "a | b": "write OR", "a = 1 || b = 2": "AND or OR", "lower(a FROM b)": "with commas",
		strings.Repeat("CASE WHEN ", 65): "nested more than", "1" + strings.Repeat("+1", 1001): "operators in a row",
	} {
		if _, err := ParseExpr(text); err == nil || !strings.Contains(err.Text, want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{
		"CREATE TABLE s.t (a INT)": "table='shop.orders'", "CREATE TABLE t (a INT) PARTITIONED BY (a)": "partition_by",
		"INSERT OVERWRITE t SELECT 1": "mode='replace'", "CREATE TEMPORARY VIEW v AS SELECT 1": "statement CREATE TEMPORARY VIEW; put its query",
		"DROP TABLE t": "statement DROP TABLE", "CREATE TABLE t (a DATE, WATERMARK FOR a AS a - INTERVAL '5' SECOND)": "WATERMARK is not supported",
		"CREATE TABLE t (a INT, b AS a + 1)": "computed columns", "'postgres://u:secret@/db'": "statement; a job",
	} {
		if _, errs := ParseScript(text); len(errs) != 1 || !strings.Contains(errs[0].Text, want) {
			t.Errorf("%s: got %v, want %q", text, errs, want)
		}
	}
}

// Compiling renames the columns of a tree, so only the grammar rules may be shared.
func TestRepeatedParsesShareRulesButNotTrees(t *testing.T) {
	for _, text := range []string{"a = 1", "b = 2"} {
		first, _ := ParseExpr(text)
		first.Args[0].Text = "renamed"
		rules := filters.parsed
		if second, _ := ParseExpr(text); second.String() != text || filters.parsed != rules {
			t.Errorf("%s: got %s; parsed again: %t", text, second, filters.parsed != rules)
		}
	}
}

func TestEqualQueries(t *testing.T) {
	q, _ := ParseQuery("SELECT a FROM t WHERE a <> 1")
	for op, want := range map[string]bool{"!=": true, "=": false} {
		if other, _ := ParseQuery("select A from t where a" + op + "1"); (q.Normalized() == other.Normalized()) != want {
			t.Errorf("%s: Equal is not %t", op, want)
		}
	}
}

// The text is hashed into stored plan digests.
func TestCanonicalText(t *testing.T) {
	for text, want := range map[string]string{
		"a+b*c-(d-e)//2||f%-2": "a + b * c - (d - e) // 2 || f % -2", "(a||b)+ - -c::INT": "(a || b) + -(-CAST(c AS INTEGER))",
		`u.a."b c".from is not distinct from - (1)`:           `NOT u.a."b c"."from" IS DISTINCT FROM -1`,
		"case end when 1 then end else interval - 1 end":      "CASE (end) WHEN 1 THEN end ELSE interval - 1 END",
		"Extract(YEAR from d - interval 1 day) = 1 is true":   "(date_part('year', d - INTERVAL 1 DAY) = 1) IS TRUE",
		"trim(leading 'x' from a) not ilike 'a!%' escape '!'": "NOT ltrim(a, 'x') ILIKE 'a!%' ESCAPE '!'",
		"* except (a) replace (b+1 as b), u.*":                "* EXCLUDE (a) REPLACE (b + 1 AS b), u.*",
	} {
		for _, text := range []string{text, want} {
			if items, err := ParseItems(text); err != nil || FormatItems(items) != want {
				t.Errorf("%s: got %s, %v", text, FormatItems(items), err)
			}
		}
	}
}

func TestVolatileQueries(t *testing.T) {
	for text, want := range map[string]bool{
		"SELECT NOW ()": true, "SELECT a FROM t WHERE d < Current_Date": true, "FROM t USING SAMPLE 1%": true, "SELECT a.random()": true,
		"SELECT now, uuid, 'random()', a::UUID FROM t JOIN u USING (sample)": false,
	} {
		if q, _ := ParseQuery(text); q.Volatile() != want {
			t.Errorf("%s: Volatile is not %t", text, want)
		}
	}
}
