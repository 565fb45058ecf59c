//go:build integration

package transform

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

var (
	expressions = flag.Int("expressions", 600, "random expressions to compare with DuckDB")
	seed        = flag.Uint64("seed", 1, "seed of the random expressions")
)

// sampleColumns has the name, type and values of each column.
var sampleColumns = [][3]string{
	{"i8", "TINYINT", "-128|-1|0|2|7|127"}, {"i32", "INTEGER", "-2147483648|-15|-3|0|1|2|5|2147483647"},
	{"i64", "BIGINT", "-9223372036854775808|-25|0|3|9007199254740993|9223372036854775807"},
	{"u8", "UTINYINT", "0|3|255"}, {"u32", "UINTEGER", "0|2|4294967295"}, {"u64", "UBIGINT", "0|5|18446744073709551615"},
	{"k", "INTEGER", "-9|-3|-2|-1|0|1|2|3|4|9"},
	{"d4", "DECIMAL(4,2)", "-99.99|-2.50|0|0.05|1.25|99.99"}, {"d18", "DECIMAL(18,4)", "-99999999999999.9999|-0.0005|0|1.5|133.92|99999999999999.9999"},
	{"d38", "DECIMAL(38,10)", "-9999999999999999999999999999.9999999999|-2.5|0|0.0000000005|12345678901234567890.123456785"},
	{"f", "FLOAT", "-2.5|0|0.1|1.5|16777216|3e38|NaN"}, {"g", "DOUBLE", "-Infinity|-2.5|-0.0|0.1|0.125|2.675|1.005|1e15|1e16|1e-5|1.5e300|NaN"},
	{"s", "VARCHAR", "||a|Ab| a b\u00a0|\tx |a,b,,c|aaa|Straße İı ſ ǅ|ΟΔΟΣ|e\u0301😀é|a%_\\|line\nbreak|id=42;7"}, {"u", "VARCHAR", "|a|,|é|ab|%A_|aa"},
	{"n", "VARCHAR", "12| 7 |+5|-0|007|1_000|1e2|0x1F|2.5|-2.55|.5|x|1,5|t|No|1"},
	{"w", "VARCHAR", "2026-01-31|2026-1-5|2026/02/28 7:08|2026-01-31T23:30:00-05:00|2026-01-31 24:00:00| 2026-03-01 01:02:03.5Z |2026-07-01 12:00:00 Europe/Berlin|2026-02-30|31/01/2026|n/a"},
	{"d", "DATE", "0100-03-01|1969-12-31|2024-02-29|2026-01-31|2027-01-01|9900-01-31"},
	{"ts", "TIMESTAMP", "1969-12-31 23:59:59.5|2024-02-29 00:00:00|2026-03-31 13:14:15.000123|2026-12-28 00:59:00"},
	{"tz", "TIMESTAMPTZ", "1969-12-31 23:00:00Z|2026-01-31 23:30:00.12-05:00"},
	{"tm", "TIME", "00:00:00|13:14:15.5"}, {"b", "BOOLEAN", "true|false"},
	{"lt", "TIMESTAMP", "2026-03-29 02:00:00|2026-03-29 03:00:00|2026-10-25 01:59:59.9995|2026-10-25 02:00:00|2026-03-08 02:30:00|2026-11-01 01:30:00|2011-12-30 12:00:00|2026-04-05 01:45:00|2100-07-01 00:00:00|1969-12-31 23:59:59.9995"},
	{"z", "VARCHAR", "Europe/Berlin|America/New_York|Pacific/Apia|Australia/Lord_Howe|Asia/Kathmandu|UTC"},
	{"p", "VARCHAR", "1.2.26| 31.01.2026 |30.2.2026|1.2.5|2026111|mon  MAR 5 12:07 am|Friday June 1:2:3.45-0130|Friday June 23:59:59.000001+01|7%"},
	{"j", "VARCHAR", `{"a": 1.50, "a": 2}|{"b": {}, "\u0061": "x\n\ud83d\ude00"}| [ 1 , null, [true], "]" ] |{"a": {"b c": [1e2, -0, 1e21, 1e-7, 1e999, 123456789012345678901234, "\u001f\/\""]}}|{"a": null}|[]|7|{"a"|["\ud800"]`},
}

// grammar has the leaves and the other forms of each kind of expression. $K is one of kind K.
var grammar = map[byte][2]string{
	'I': {"i8;i32;i64;u8;u32;u64;k;k;0;1;-1;2;10;200;3000000000",
		"($I + $I);($I - $I);($I * $I);($I // $I);($I % $I);$I + $I * $I;-($I);abs($I);round($I, $D);trunc($I);length($S);strpos($S, $S);position($S IN $S);" +
			"coalesce($I, $I);coalesce($I, NULL, $I);nullif($I, $I);greatest($I, $I);CASE WHEN $B THEN $I ELSE $I END;CASE $I WHEN $I THEN $I WHEN 0 THEN $I END;" +
			"year($T);quarter($T);month($T);week($T);day($T);dayofyear($T);dayofweek($T);isodow($T);hour($T);minute(tm);second($T);EXTRACT(isoyear FROM $T);" +
			"len($L);epoch_ms($T);date_diff($U, $T, $T);($Y - $Y);CAST($N AS INTEGER);TRY_CAST($N AS SMALLINT);TRY_CAST(n AS INTEGER);CAST($B AS INTEGER)"},
	'N': {"d4;d18;d38;d4;d18;$I;1.5;0.05;-2.50;1.19",
		"($N + $N);($N - $N);($N * $N);($N % $N);mod($N, $N);-($N);abs($N);round($N);round($N, $D);floor(d4 * $N);ceil(d18 - $N);trunc($N);coalesce($N, $N);" +
			"least($N, $N, $N);if($B, $N, $N);nullif($N, $N);CAST($N AS DECIMAL(9,1));TRY_CAST(n AS DECIMAL(6,1));$I"},
	'F': {"f;g;g;2e0", "($F + $X);($X - $F);($F * $X);($F % $X);($X / $X);($N / $N);abs($F);-($F);round($F);round($F, $D);floor($F);ceil(i64);trunc($F);" +
		"coalesce($F, $X);greatest($F, $F);epoch($T);TRY_CAST(n AS DOUBLE)"},
	'X': {"$N;$F", "$N;$F"},
	'S': {"s;s;u;n;'';'a';'é';','", "lower($S);upper($S);trim($S);ltrim($S);rtrim($S, $S);trim(BOTH 'a' FROM $S);substr($S, $K);substr($S, $K, $K);" +
		"substring($S FROM $K FOR $K);left($S, $K);right($S, $K);lpad($S, $K, $S);rpad($S, $K, $S);split_part($S, $S, $K);replace($S, $S, $S);md5($S);sha256($S);" +
		`regexp_replace($S, $R, '[\0]');regexp_replace($S, '(\w)(b)?', '\2\1\\', 'g');regexp_replace($S, $R, '-', 'gi');regexp_extract($S, $R);regexp_extract($S, '(a)|(\d+)', 2);` +
		"$L[$K];repeat($S, $K);CAST(to_json($L) AS VARCHAR);(j ->> 'a');" +
		"($S || $A);concat($A, $A);concat_ws($S, $A, $A);coalesce($S, $S);nullif($S, $S);least($S, $S);CASE WHEN $B THEN $S WHEN $B THEN $S END;" +
		"strftime($T, '%Y %y-%m-%d %j %G %V %H %I:%M:%S.%f %p %a %A %b %B %-m %-d %-H %%')"},
	'Y': {"d;d;DATE '2026-03-31'", "date($T);last_day($T);make_date(2024, $K, 28 + $K);($Y + $K);($K + $Y);($Y - $K);TRY_CAST(w AS DATE);coalesce($Y, '2026-01-01')"},
	'T': {"ts;ts;tz;$Y", "($T AT TIME ZONE z);epoch_ms($K);to_timestamp(d4);($T + $V);($T - $V);($V + $T);date_trunc($U, $T);coalesce($T, $T);greatest($T, $T);TRY_CAST(w AS TIMESTAMP);TRY_CAST(w AS TIMESTAMPTZ);$Y"},
	'B': {"b;b;k > 0", "($N < $N);($N = $I);($F >= $X);($S <= $S);($T > $T);($T > '2026-01-31');(ts < '2026-03-31 13:14');($A IS NULL);($B IS TRUE);($B IS NOT FALSE);" +
		"($I IS DISTINCT FROM $I);($S IS NOT DISTINCT FROM $S);($S ILIKE $S);($S NOT ILIKE '%É%');($S LIKE $S || '%');contains($S, $S);starts_with($S, $S);ends_with($S, $S);" +
		"list_contains($L, $S);regexp_matches($S, $R);($I IN ($I, $I + 1));($N BETWEEN $N AND $N);(NOT $B);TRY_CAST(n AS BOOLEAN);CAST($X AS BOOLEAN)"},
	'A': {"$I;$N;$S;$T;$B;tm;g * 0 = 0;coalesce(nullif(f, 'NaN'), 0)", "$I;$N;$S;$T;$B;CAST(ts AS TIME)"},
	'L': {"string_split(s, u);string_split(s, ',');string_split('a,b', u)", "string_split($S, $S)"},
	'K': {"k;k;-7;-1;0;1;2;5", ""}, 'D': {"-2;-1;0;1;2;3;12", ""},
	'U': {"'year';'quarter';'month';'week';'day';'hour';'minute';'second';'millisecond'", ""},
	'V': {"INTERVAL 1 DAY;INTERVAL (k) MONTH;INTERVAL '1' YEAR;INTERVAL 90 MINUTES;INTERVAL '1 month -2 days 3 hours';INTERVAL (k) WEEK", ""},
	'R': {`'a*';'^.';'\s+';'[é,]|$';'\pL+';'.b'`, ""},
}

// fixedExpressions must be valid in both engines.
var fixedExpressions = strings.Split(`lt AT TIME ZONE z;timezone(z, lt::TIMESTAMPTZ);lt at time zone 'Europe/Berlin';lt AT TIME ZONE 'America/New_York';
	lt AT TIME ZONE 'Pacific/Apia';lt AT TIME ZONE 'Australia/Lord_Howe';lt AT TIME ZONE 'UTC' AT TIME ZONE z + INTERVAL 1 DAY;d AT TIME ZONE z;
	epoch_ms(lt);epoch_ms(i32);to_timestamp(i32 / 7);to_timestamp(d4);chr(i32);chr(55295 + k);repeat(u, k);last_day(tz);make_date(2023 + k, 2, 29);
	power(g, k);power(d4, g);power(1.05, i8);power(d4, 1 / 3);power(u8, -d4);power(10, k);
	strptime(p, '%d.%m.%Y');strptime(p, '%-d.%-m.%y');strptime(p, '%Y%m%d');strptime(p, '%a %b %d %I:%M %p');strptime(p, '%A %B %H:%M:%S.%f%z');strptime(p, '%H%%');
	j ->> 'a';j ->> '$';j ->> 1;j ->> -1;j ->> '0';j ->> '$[#-2][0]';j ->> '$.a."b c"[3]';j ->> 'a' || 'x';'' || j ->> 1 + 1;j ->> 'a' = '1.5';
	json_array_length(j);json_array_length(j, 'a');json_array_length(j, '$[2]');json_array_length(j, '$.a."b c"');json_array_length(string_split(s, u));
	try_strptime(p, '%d.%m.%Y');try_strptime(p, '%A %B %H:%M:%S.%f%z');
	to_json(s);to_json(d4);to_json(d4::DECIMAL(15,3));to_json(d4::DECIMAL(16,3));to_json(d38);to_json(u64);to_json(nullif(f, 'NaN'));to_json(d4 / 7e6);
	to_json(b);to_json(d);to_json(ts);to_json(tz);to_json(tm);to_json(string_split(s, u));string_split(s, u) ->> 1;string_split(s, u)[k];
	sqrt(g);sqrt(d18);sqrt(i32);ln(g);ln(d4);ln(d18);ln(d38);ln(i64);ln(u8 / 7);ln(1 + k / 1e9);sign(g);sign(d38);sign(i64);sign(f);translate(s, u, 'xé');translate(s, 'aab😀', u);
	printf('%d|%5d|%-5d|%05d|%+d|%x|%04x%%', i32, i8, i8, i8, i64, u32, i8);printf('%f|%.2f|%8.0f|%+09.3f|%e|%.1e', d4, d18, d4, d4, d38, d4);printf('%.2f|%e', g, g);
	printf('%s|%6s|%-6s|', s, u, u);printf('a');monthname(d);monthname(tz);strftime(ts, '%G-%V');strftime(d, '%G-%V');d + tm;tm + d;
	date_add(d, INTERVAL (k) MONTH);date_add(tz, INTERVAL 1 DAY);date_add(d, k);make_timestamp(2024, 2, 28 + k, 21 + k, 0, 0);make_timestamp(2026, 1, 1, 0, 57 + k, d4);
	time_bucket(INTERVAL 7 MINUTES, ts);time_bucket(INTERVAL 2 WEEKS, d);time_bucket(INTERVAL '5 months', d);time_bucket(INTERVAL 1 YEAR, tz);time_bucket(INTERVAL '1 day 1 hour', d);
	array_to_string(string_split(s, u), '-');array_to_string(string_split(s, ','), '');
	list_contains(string_split(s, ''), u)`, ";")

var (
	placeholder = regexp.MustCompile(`\$[A-Z]`)
	bareNumber  = regexp.MustCompile(`^[-(]*[\d.]+\)*$`) // its precision does not count a leading zero
)

func generate(random *rand.Rand, kind byte, depth int) string {
	forms := grammar[kind][1]
	if depth <= 0 || forms == "" {
		forms = grammar[kind][0]
	}
	choices := strings.Split(forms, ";")
	return placeholder.ReplaceAllStringFunc(choices[random.IntN(len(choices))], func(p string) string {
		return generate(random, p[1], depth-1-random.IntN(2))
	})
}

// sampleTable returns random rows, and the statements that give them to DuckDB as the table t.
func sampleTable(t *testing.T, random *rand.Rand, rows int) (Scope, columnar.Batch, string) {
	var scope Scope
	batch, values := columnar.Batch{Rows: rows}, make([]string, rows)
	script := "SET autoinstall_known_extensions = false; SET TimeZone = 'UTC'; PRAGMA disable_optimizer; CREATE TABLE t (id INTEGER"
	for _, c := range sampleColumns {
		typ, _ := sqlparse.ParseType(c[1])
		var v columnar.Vector
		choices := strings.Split(c[2], "|")
		for row := range rows {
			i := random.IntN(len(choices) + 1)
			if i == len(choices) {
				v.Null()
				values[row] += ", NULL"
				continue
			}
			values[row] += ", " + sqlparse.QuoteString(choices[i])
			if typ.Kind == columnar.String {
				v.AddSpan(columnar.Span{Off: uint32(len(batch.Data)), Len: uint32(len(choices[i]))})
				batch.Data = append(batch.Data, choices[i]...)
			} else if err := v.Parse(typ, []byte(choices[i])); err != nil {
				t.Fatal(choices[i], err)
			}
		}
		scope.Columns, batch.Columns = append(scope.Columns, columnar.Column{Name: c[0], Type: typ}), append(batch.Columns, v)
		script += ", " + c[0] + " " + c[1]
	}
	script += ");\n"
	for row, text := range values {
		script += fmt.Sprintf("INSERT INTO t VALUES (%d%s);\n", row, text)
	}
	return scope, batch, script
}

// answer is the type of an expression and its text in each row: "NULL", or nil if the row fails.
type answer struct {
	Index  int
	Type   string
	Values []*string
}

func askDuckDB(t *testing.T, script string, texts []string) map[int]answer {
	var all strings.Builder
	for i, text := range texts {
		fmt.Fprintf(&all, "SELECT to_json({index: %d, type: (SELECT typeof(first(%s)) FROM t WHERE id < 0), values: list(TRY(coalesce((%[2]s) || '', 'NULL')) ORDER BY id)}) FROM t;\n", i, text)
	}
	cmd := exec.Command("duckdb", "-batch", "-init", os.DevNull, "-list", "-noheader")
	cmd.Stdin = strings.NewReader(script + all.String())
	out, err := cmd.Output() // it fails if any statement does
	answers := map[int]answer{}
	for d := json.NewDecoder(strings.NewReader(string(out))); d.More(); {
		var a answer
		if err := d.Decode(&a); err != nil {
			t.Fatal(err)
		}
		answers[a.Index] = a
	}
	if len(answers) == 0 {
		t.Fatal(err)
	}
	return answers
}

func TestDuckDBRandomExpressions(t *testing.T) {
	random := rand.New(rand.NewPCG(*seed, 0))
	scope, batch, script := sampleTable(t, random, 40)
	texts := slices.Clone(fixedExpressions)
	for _, group := range functionTable() {
		for _, f := range group.functions {
			texts = append(texts, f.example)
		}
	}
	for i := range *expressions {
		texts = append(texts, generate(random, "IINNFSSYTB"[i%10], 1+i/10%3))
	}
	answers := askDuckDB(t, script, texts)
	compared := 0
	values := 0
	failures := 0
	for i, text := range texts {
		want, known := answers[i]
		typ, got, err := evaluate(text, scope, batch)
		if !known || err != nil {
			if i < len(fixedExpressions) {
				t.Errorf("%s was not compared: %v", text, err)
			}
			continue
		}
		compared++
		if wantType, unknown := sqlparse.ParseType(want.Type); unknown == nil && !wantType.Equal(typ) && !strings.Contains(text, "u64") && !bareNumber.MatchString(text) {
			t.Errorf("seed %d: %s is %s, but %s in DuckDB", *seed, text, sqlparse.TypeName(typ), want.Type)
			continue
		}
		for row, value := range want.Values {
			if value == nil {
				failures++
			} else if *value != "NULL" {
				values++
			}
			if !agree(got[row], value, typ) && !unneeded(text, got[row], value) {
				t.Errorf("seed %d: %s is %s, but %s in DuckDB, for%s", *seed, text, shown(got[row]), shown(value), inputsOf(text, scope, batch, row))
				break
			}
		}
	}
	t.Logf("seed %d: compared %d of %d expressions, with %d values and %d failed rows", *seed, compared, len(texts), values, failures)
	if compared < len(texts)*9/10 || values < compared*batch.Rows/3 || failures == 0 {
		t.Error("too little was compared")
	}
}

// agree ignores the sign of a float's zero or NaN, and the 39th digit of a HUGEINT.
func agree(got, want *string, t columnar.Type) bool {
	if got == nil || want == nil {
		return got == want || want != nil && t.Equal(hugeType) && len(strings.TrimPrefix(*want, "-")) > columnar.MaxPrecision
	}
	bits := 64
	if t.Kind == columnar.Float32 {
		bits = 32
	}
	x, err := strconv.ParseFloat(strings.Replace(*want, "-nan", "nan", 1), bits)
	y, _ := strconv.ParseFloat(*got, bits)
	return *got == *want || isFloat(t) && err == nil && *got != "NULL" && (x == y || math.IsNaN(x) && math.IsNaN(y))
}

// unneeded reports whether only one engine may have evaluated a failing operand that the result does not need.
func unneeded(text string, got, want *string) bool {
	return got == nil && *want == "NULL" || want == nil && (*got == "NULL" || strings.Contains(text, " IN (") || strings.Contains(text, " BETWEEN "))
}

func shown(value *string) string {
	if value == nil {
		return "a failure"
	}
	return strconv.Quote(*value)
}

func inputsOf(text string, scope Scope, batch columnar.Batch, row int) (all string) {
	for _, c := range scope.Columns {
		if regexp.MustCompile(`\b` + c.Name + `\b`).MatchString(text) {
			_, values, _ := evaluate(c.Name, scope, batch)
			all += " " + c.Name + "=" + shown(values[row])
		}
	}
	return all
}
