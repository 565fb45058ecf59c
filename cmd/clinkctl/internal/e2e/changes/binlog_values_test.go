//go:build integration

package changes_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// binlogValues has, on each line, a type and values of it.
const binlogValues = `year | 0 | 1901 | 2155
tinyint | -128 | 127
tinyint unsigned | 255
bit(1) | 1 | 0
smallint unsigned | 65535
mediumint | -8388608
mediumint unsigned | 16777215
int(5) zerofill | 7 | 4294967295
bigint | -9223372036854775808
bigint unsigned | 18446744073709551615
bit(64) | 18446744073709551615 | 5
bit(13) | 8191
float | 0.1 | -3.4e38 | 1e-30
float(7,2) | 12345.67
double | 0.1 | 1e308 | -0e0 | 5e-324
decimal(10,2) | -0.05 | 99999999.99 | 0
decimal(6,2) zerofill | 1.5
decimal(4,4) | 0.0001
decimal(65,30) | -12345678901234567890123456789012345.000000000000000000000000000001 | 0
date | '1000-01-01' | '9999-12-31'
time | '23:59:59' | '00:00:00'
time(3) | '01:02:03' | '00:00:00.001' | '00:00:00'
datetime | '1000-01-01 00:00:00' | '9999-12-31 23:59:59'
datetime(2) | '2026-01-02 03:04:05.99'
datetime(6) | '9999-12-31 23:59:59.999999'
datetime(5) | '2026-03-29 02:30:00.00001' | '1969-12-31 00:00:00'
timestamp(6) NULL | '2026-10-25 02:30:00.000001' | '1970-01-02 00:00:00'
timestamp NULL | '2038-01-01 00:00:00'
point | POINT(1, -2.5)
char(5) | 'a  ' | '' | ' é😀'
char(255) | REPEAT('é', 255)
char(3) CHARACTER SET latin1 | 'é€ ' | x'81'
char(3) CHARACTER SET utf16 | 'a ' | '😀†'
varchar(300) | 'a ' | '\0\n'
varchar(9) CHARACTER SET cp1251 | 'Жук?' | x'98'
varchar(9) CHARACTER SET sjis | '表ｱ\\~'
varchar(9) CHARACTER SET ujis | '日ｱé'
varchar(9) CHARACTER SET ucs2 | 'aé'
text CHARACTER SET gbk | '汉字a'
tinytext CHARACTER SET utf32 | 'a😀'
mediumtext | REPEAT('x', 70000) | ''
binary(4) | x'0100' | x'' | x'20202020'
varbinary(4) | x'ff00'
longblob | x'00ff' | ''
enum('a','b','😀') | 'b' | 3 | 'invalid'
enum('é','it''s') CHARACTER SET latin1 | 1 | 2
set('a','b','é') CHARACTER SET latin1 | 'a,é' | ''
json | '{"b": 1.0, "aa": [true, null, -70000, 4294967296, 18446744073709551615, -1], "": {}}' | '"<é\\u2028\\u0001\\u007f\\n\\"/>"' | JSON_ARRAY(-70000, JSON_OBJECT('k', REPEAT('x', 70000)))
`

const (
	mysqlValues = `json | JSON_ARRAY(1.50, -0.001, 1234567890123456789012.1234567891, CAST(7 AS DECIMAL)) | JSON_ARRAY(DATE'2026-01-02', TIME'-100:02:03.5', TIMESTAMP'2026-12-31 23:59:59') | JSON_ARRAY(x'00ff', CAST(REPEAT('a', 114) AS BINARY)) | 'null'
varchar(9) CHARACTER SET gb18030 | '汉😀'`
	mariaDBValues = `uuid | '123e4567-e89b-12d3-a456-426614174000' | '00000000-0000-0000-0000-000000000000' | '018f4567-e89b-72d3-a456-426614170000'
inet6 | '2001:db8::' | '::ffff:1.2.3.4' | '::1.2.3.4' | '1:0:2:3:4:0:6:7'
inet6 | '::' | '::1' | '0:1:2:3:4:5:6:7' | '1:0:0:2:0:0:0:3'
inet4 | '10.0.0.0'
text UNIQUE | 'hashed'`
	// unfitValues can be exported only as text.
	unfitValues = `
time(2) | '-838:59:59' | '-00:00:00.01' | '100:00:00'
date | '0000-00-00' | '2026-00-00'
datetime(3) | '0000-00-00' | '2026-01-00 01:02:03'
timestamp(2) NULL | '0000-00-00'`
)

// valueTable returns the definition of a table t, the statement that fills it and its columns with text forms.
func valueTable(lines string) (create, insert string, printable []string) {
	rows := []string{"1", "2", "3", "4"}
	for i, line := range strings.Split(lines, "\n") {
		parts := append(strings.Split(line, " | "), "NULL", "NULL", "NULL")
		create += fmt.Sprintf(", c%d %s", i, parts[0])
		for r := range rows {
			rows[r] += ", " + parts[r+1]
		}
		if !regexp.MustCompile("binary|blob|point").MatchString(parts[0]) {
			printable = append(printable, fmt.Sprint("c", i))
		}
	}
	return "CREATE TABLE t (id int PRIMARY KEY" + create + ")", "SET sql_mode = ''; INSERT INTO t VALUES (" + strings.Join(rows, "), (") + ")", printable
}

func TestBinlogValues(t *testing.T) {
	create, insert, _ := valueTable(binlogValues + forServer(mysqlValues, mariaDBValues))
	j := newBinlogJob(t, create+`; CREATE TABLE g (id int PRIMARY KEY, v int AS (id * 2) VIRTUAL, s int AS (id * 3) STORED, h int INVISIBLE, n int)`+
		forServer("; CREATE INDEX f ON g ((n + 1)); ALTER TABLE g ADD z int", ""), toFiles)
	j.Env["SOURCE"] += "?time_zone=%2B09:00"
	j.write(`tables: "*", type_map: {numeric: string}`)
	j.reading = []string{numbersAsText}
	j.sync().Says("invisible columns")
	j.night(insert + "; INSERT INTO g (id, h) VALUES (1, 1), (2, 2)")
	j.night("UPDATE t SET id = -id; UPDATE g SET n = 5; UPDATE g SET id = 3 WHERE id = 2")
}

func TestBinlogValuesAsText(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	numbers := []string{"0e0", "-0e0", "1234567890123456.5"}
	for exponent := -25; exponent < 25; exponent++ {
		numbers = append(numbers, fmt.Sprintf("1e%d, -%ve%[1]d, %.3[2]fe%[1]d", exponent, 1+9*random.Float64()))
	}
	create, insert, columns := valueTable(binlogValues + forServer(mysqlValues, mariaDBValues) + unfitValues + "\njson | '[" + strings.Join(numbers, ",") + "]'")
	j := newBinlogJob(t, create, toFiles)
	for _, name := range columns {
		j.reading = append(j.reading, "--type", name+":string")
	}
	j.sync(j.reading...)
	j.change(insert)
	j.sync(j.reading...)
}

func TestBinlogMirrorKeepsEmptyEnumAndFloat(t *testing.T) {
	j := newBinlogJob(t, `CREATE TABLE t (id int PRIMARY KEY, e enum('a', 'b') NOT NULL, f float(10, 2)); CREATE TABLE k (e enum('a', 'b') PRIMARY KEY, n int);
		INSERT IGNORE INTO t VALUES (1, 'x', 1234567.88), (2, 'a', 0); INSERT IGNORE INTO k VALUES ('x', 1)`, toMySQL)
	j.writeAll(following)
	j.execMySQL(regexp.MustCompile("ALTER TABLE [^;]+").FindString(j.sync().Says("FLOAT(M,D)").Err))
	j.night("UPDATE IGNORE t SET e = IF(id = 1, 'b', 'x'); INSERT IGNORE INTO t VALUES (3, 'x', 1); UPDATE k SET e = 'a'; UPDATE IGNORE k SET e = 'x', n = 2")
	j.assertEqual()
	mirror := side{t: t, kind: onMariaDB, mysql: j.mysql}
	mirror.expect("SELECT e + 0, concat(f) FROM t ORDER BY id", "2 1234567.88", "0 0.00", "0 1.00")

	// The server still rejects what is wrong in the rest of such a row.
	j.execMySQL("ALTER TABLE k ADD own int NOT NULL")
	j.change("DELETE FROM k; INSERT IGNORE INTO k VALUES ('x', 3)")
	j.writeAll()
	j.run().Exits(65, "").Says("own")
}
