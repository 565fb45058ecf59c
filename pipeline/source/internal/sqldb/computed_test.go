package sqldb

import "testing"

func TestComputedFields(t *testing.T) {
	// Each expectation has a letter for each field: c if it is computed, and s if it may be stored.
	for query, want := range map[string]string{
		"SELECT a, t.b AS c, avg(x), x / 3 y, -x FROM t":                "ssccc",
		"SELECT sum(a), t.*, b, count(*) FROM t":                        "cssssc",
		"SELECT DISTINCT (a), `b-c`, d /* e + f */ FROM t WHERE g(h)":   "sss",
		"WITH w AS (SELECT a + 1 AS b FROM t) SELECT b, f(b, b) FROM w": "sc",
		"SELECT * FROM (SELECT a + 1 FROM t) u":                         "s",
		"select a + 1 from t union select b from t":                     "s",
		"SELECT extract(year FROM d), a FROM t":                         "cs",
		"":                                                              "s",
	} {
		got := ""
		for _, computed := range MySQL.computedFields(query, make([]Field, len(want))) {
			got += map[bool]string{true: "c", false: "s"}[computed]
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
