//go:build integration

package databases

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// keyCase is a type for a key's first column, with values that a careless comparison would misplace.
type keyCase struct {
	column, values string
	ranges         int // 0 means one for each row
}

var keyCases = map[string][]keyCase{
	"postgres": {
		{column: "bigint", values: "-9223372036854775808|9|10|9223372036854775806|9223372036854775807"},
		{column: "numeric", values: "1e-30|2e-30|'NaN'|-1"},
		{column: `text COLLATE "und-x-icu"`, values: `''|'a'|'B'|'é'|'z'|'it''s \ $1 ?'`},
		{column: "char(3)", values: `'a'|E'a\t'|'abc'|'abd'`},
		{column: "varchar(3)", values: `'a'|'a '|'B'`},
		{column: "bytea", values: `''|'\x00'|'\xff'`},
		{column: "uuid", values: "md5('a')::uuid|md5('b')::uuid"},
		{column: "timestamptz", values: "'-infinity'|'0044-03-15 BC'|'2026-10-25 00:30:00.000001Z'|'2026-10-25 00:30:00.000002Z'"},
		{column: "date", values: "'2026-01-02'|'2026-02-01'"},
		{column: "bool", values: "true|false"},
		{column: "inet", values: "'9.0.0.0/8'|'10.0.0.1'|'::1'"},
		{column: "information_schema.cardinal_number", values: "9|10"},
		{column: "float8", values: "0.1|0.2", ranges: 1},
	},
	"mysql": {
		{column: "bigint", values: "-9223372036854775808|9|10|9223372036854775806|9223372036854775807"},
		{column: "bigint unsigned", values: "0|18446744073709551614|18446744073709551615"},
		{column: "decimal(40,20)", values: "1.00000000000000000001|1.00000000000000000002|-1"},
		{column: "varchar(20)", values: `''|'a'|'a\t'|'B'|'é'|'😀'|'it''s \\ ?'`},
		{column: "varchar(9) COLLATE utf8mb4_bin", values: "'a'|'A'|'B'"},
		{column: "char(3) CHARACTER SET latin1", values: "'a'|'ä'|'Z'"},
		{column: "varbinary(4)", values: "''|x'00'|x'0000'|x'ff'"},
		{column: "binary(2)", values: "x'00'|x'0020'|x'ff'"},
		{column: "datetime(6)", values: "'2026-01-01 00:00:00.000001'|'2026-01-01 00:00:00.000002'"},
		{column: "timestamp DEFAULT '2026-01-01'", values: "'2026-10-25 00:30:00'|'2026-10-25 01:30:00'"},
		{column: "date", values: "'0000-00-00'|'2026-00-01'|'2026-01-01'|'2026-02-30'|'2026-03-01'", ranges: 4},
		{column: "enum('z','a')", values: "'z'|'a'", ranges: 1},
	},
}

// testKeyTypes makes every row of a table with a composite key a boundary.
func testKeyTypes(t *testing.T, db *database) {
	if db.connector.Name == "mysql" {
		db.exec("SET sql_mode = 'ANSI_QUOTES,ALLOW_INVALID_DATES'")
	}

	cases := keyCases[db.connector.Name]
	for i, c := range cases {
		var rows []string
		for value := range strings.SplitSeq(c.values, "|") {
			rows = append(rows, fmt.Sprintf("(%d, %s), (%d, %[2]s)", len(rows)+1, value, -len(rows)))
		}
		db.exec(fmt.Sprintf(`CREATE TABLE k%d (id int, "a ?" %s, PRIMARY KEY ("a ?", id))`, i, c.column),
			fmt.Sprintf("INSERT INTO k%d VALUES %s", i, strings.Join(rows, ", ")))
	}

	args := db.rangeCommand("--from-tables", "*", "--select", "id")
	args[slices.Index(args, "--checkpoint-rows")+1] = "1"
	db.call(0, args...)

	for i, c := range cases {
		pattern := fmt.Sprintf("%sk%d/*.ndjson", db.out(), i)
		files, err := filepath.Glob(pattern)
		check(t, err)

		got, want := len(versionsIn(t, db.glob(pattern))), 2*(1+strings.Count(c.values, "|"))
		if got != want || len(files) != cmp.Or(c.ranges, want) {
			t.Errorf("%s: got %d of %d rows, in %d ranges", c.column, got, want, len(files))
		}
	}
}
