package mysql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/table/migration"
)

func TestDefaultOfANewColumn(t *testing.T) {
	const unknown = "unknown"
	read := func(definition string) string {
		ts := tokenize(definition, true)
		constant, isConstant := parseDefault(ts, server{})
		if value, isKnown := constant.storedAs(parseType(&ts), server{}); isConstant && isKnown {
			return value
		}
		return unknown
	}

	for definition, want := range map[string]string{
		"int DEFAULT - 5 NOT NULL":                     "-5",
		"decimal(5,2) DEFAULT '1.500'":                 "1.50",
		"datetime(2) DEFAULT '2020-01-01 00:00:00'":    "2020-01-01 00:00:00.00",
		"varchar(9) COMMENT 'DEFAULT 1' DEFAULT 'x'":   "x",
		"int DEFAULT 1 + 1":                            unknown,
		"int DEFAULT 1e3":                              unknown,
		"int DEFAULT 0x10":                             unknown,
		"int DEFAULT b'10'":                            unknown,
		"int DEFAULT 1 DEFAULT 2":                      unknown,
		"int DEFAULT other":                            unknown,
		"int DEFAULT `1`":                              unknown,
		"tinyint DEFAULT (300)":                        unknown,
		"int NOT NULL AUTO_INCREMENT":                  unknown,
		"int AS (1) NOT NULL":                          unknown,
		"double(3,1) DEFAULT 1.25":                     unknown,
		"date NOT NULL":                                unknown,
		"timestamp NULL DEFAULT '2020-01-01 00:00:00'": unknown,
		"varchar(9) DEFAULT 'a' 'b'":                   unknown,
		`varchar(9) DEFAULT 'a\n'`:                     unknown,
		"varchar(9) DEFAULT 'é'":                       unknown,
		"varchar(9) DEFAULT 01":                        unknown,
		"char(9) DEFAULT 'a '":                         unknown,
		"text DEFAULT ''":                              unknown,
		"enum('a') DEFAULT 'A'":                        unknown,
		"enum('2', '1') DEFAULT 1":                     unknown,
	} {
		if got := read(definition); got != want {
			t.Errorf("%s: got %q, want %q", definition, got, want)
		}
		for end := range definition {
			read(definition[:end]) // it must not panic
		}
	}
}

func TestAlteredPartitions(t *testing.T) {
	for statements, want := range map[string]string{
		"DROP PARTITION b, a":                                   "[1,2) [,1)",
		"DROP PARTITION b; TRUNCATE PARTITION c":                "[1,3)",
		"TRUNCATE PARTITION b; TRUNCATE PARTITION c":            "[2,3)",
		"ALGORITHM = INPLACE, DROP PARTITION IF EXISTS `A`":     "[,1)",
		"REORGANIZE PARTITION a, b INTO (x); DROP PARTITION c":  "[2,3)",
		"REORGANIZE PARTITION a, b INTO (x); DROP PARTITION b":  "",
		"DROP PARTITION c; ADD PARTITION (c); DROP PARTITION c": "",
		"PARTITION BY RANGE (k) (x); DROP PARTITION a":          "",
		"FORCE PARTITION BY RANGE (k) (x); DROP PARTITION a":    "",
		"DROP PARTITION a, z":                                   "",
		"TRUNCATE PARTITION ALL":                                "",
	} {
		all := partitions{{"a", migration.Bound{To: "1"}}, {"b", migration.Bound{From: "1", To: "2"}}, {"c", migration.Bound{From: "2", To: "3"}}}
		var removed []migration.Range
		for clauses := range strings.SplitSeq(statements, ";") {
			all, removed = all.alter(tokenize(clauses, true))
		}

		var got []string
		for _, r := range removed {
			got = append(got, fmt.Sprintf("[%s,%s)", r[0].From, r[0].To))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: the last statement removes %q, want %q", statements, got, want)
		}
	}
}
