package transform

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"math"
)

type functionGroup struct {
	title     string
	functions []function
}

type parameters = []parameter

// functionTable returns all functions. Their results and types are those of DuckDB.
func functionTable() []functionGroup {
	s := text("text")
	x := number("x")
	at := moment("when")
	return []functionGroup{
		{"Conditions", []function{
			{"coalesce ifnull", parameters{anything("value...")}, coalesce, "The first value that is not NULL", "coalesce(NULL, 0)"},
			{"nullif", parameters{anything("a"), anything("b")}, nullIf, "NULL if `a` equals `b`, and otherwise `a`", "nullif('n/a', 'n/a')"},
			{"if", parameters{anything("condition"), anything("a"), anything("b")}, ifElse, "`a` if the condition is true, and otherwise `b`", "if(1 < 2, 'yes', 'no')"},
			{"greatest", parameters{anything("value...")}, extreme(1), "The greatest value that is not NULL", "greatest(1, NULL, 3)"},
			{"least", parameters{anything("value...")}, extreme(-1), "The least value that is not NULL", "least('b', 'a')"},
		}},
		{"Text", []function{
			{"lower lcase", parameters{s}, textFunction(appendLower), "In lower case, whatever the locale", "lower('Été')"},
			{"upper ucase", parameters{s}, textFunction(appendUpper), "In upper case, whatever the locale", "upper('Été')"},
			{"length len char_length", parameters{anything("text")}, length, "The number of characters, or of a list's elements", "length('Été')"},
			{"trim", parameters{s, text("[characters]")}, trim(bytes.TrimFunc), "Without spaces, or those characters, at either end. Tabs and line breaks stay", "trim(' a ')"},
			{"ltrim", parameters{s, text("[characters]")}, trim(bytes.TrimLeftFunc), "The same, at the start", "ltrim('007', '0')"},
			{"rtrim", parameters{s, text("[characters]")}, trim(bytes.TrimRightFunc), "The same, at the end", "rtrim('a/', '/')"},
			{"substr substring", parameters{s, integer("start"), integer("[length]")}, perRow(stringType, substring), "The characters from `start`, which counts from 1, or from the end if it is negative", "substr('hello', 2, 3)"},
			{"left", parameters{s, integer("n")}, perRow(stringType, left), "The first `n` characters, or all but the last `-n`", "left('hello', 2)"},
			{"right", parameters{s, integer("n")}, perRow(stringType, right), "The last `n` characters, or all but the first `-n`", "right('hello', 2)"},
			{"lpad", parameters{s, integer("length"), text("fill")}, pad(true), "Filled on the left, or cut, to `length` characters", "lpad('7', 3, '0')"},
			{"rpad", parameters{s, integer("length"), text("fill")}, pad(false), "The same, on the right", "rpad('7', 3, '.')"},
			{"repeat", parameters{s, integer("n")}, perRow(stringType, repeatText), "The text `n` times", "repeat('ab', 2)"},
			{"chr", parameters{integer("code")}, perRow(stringType, character), "The character with a Unicode code point", "chr(233)"},
			{"split_part", parameters{s, text("separator"), integer("n")}, perRow(stringType, splitPart), "The `n`th part, from the end if it is negative, or an empty text", "split_part('ann@example.org', '@', 2)"},
			{"strpos instr", parameters{s, text("part")}, perRow(bigintType, position), "The position of `part`, from 1, or 0", "strpos('hello', 'l')"},
			{"contains", parameters{s, text("part")}, textTest(bytes.Contains), "Whether it has `part`", "contains('hello', 'ell')"},
			{"starts_with", parameters{s, text("part")}, textTest(bytes.HasPrefix), "Whether it starts with `part`", "starts_with('hello', 'he')"},
			{"ends_with", parameters{s, text("part")}, textTest(bytes.HasSuffix), "Whether it ends with `part`", "ends_with('hello', 'he')"},
			{"concat", parameters{anything("value...")}, concat, "The values as text, without the NULLs", "concat('a', NULL, 1)"},
			{"concat_ws", parameters{text("separator"), anything("value...")}, concatWith, "The same, with a separator between them", "concat_ws('-', 'a', NULL, 1)"},
			{"replace", parameters{s, text("old"), text("new")}, perRow(stringType, replace), "With `new` for every `old`", "replace('a-b-c', '-', '')"},
			{"translate", parameters{s, text("from"), text("to")}, perRow(stringType, translate), "With each character of `from` replaced by that of `to`, or removed if `to` is shorter", "translate('a-b.c', '-.', '_')"},
			{"printf", parameters{text("format"), anything("[value]...")}, printf, "The values in a literal `format`, with `%s`, `%d`, `%x`, `%f` or `%e`. Each takes flags and a width, and the last two a precision", "printf('%05d: %.1f', 42, 2.5)"},
			{"regexp_replace", parameters{s, text("pattern"), text("new"), text("[options]")}, regexpReplace, "With `new` for the first match, or for all with the option `g`. `\\1` is a group, and `\\0` the match", `regexp_replace('a1b22', '\d+', '#', 'g')`},
			{"regexp_matches", parameters{s, text("pattern"), text("[options]")}, regexpMatches, "Whether any part matches", "regexp_matches('Hello', '^h', 'i')"},
			{"regexp_extract", parameters{s, text("pattern"), integer("[group]")}, regexpExtract, "The first match or one of its groups, or an empty text", `regexp_extract('id=42', '=(\d+)', 1)`},
			{"md5", parameters{anything("text")}, digest(md5.New), "The MD5 digest of a text or blob, in hexadecimal", "left(md5('a'), 8)"},
			{"sha256", parameters{anything("text")}, digest(sha256.New), "The same with SHA-256", "left(sha256('a'), 8)"},
			{"getenv", parameters{text("name")}, getenv, "An environment variable, for a [salt](../guides/columns.md#salts-and-other-secrets). `name` is a literal", "getenv('SALT')"},
		}},
		{"Numbers", []function{
			{"abs", parameters{x}, absolute, "The absolute value", "abs(-2.50)"},
			{"round", parameters{x, integer("[digits]")}, round, "Rounded, with ties away from zero. `digits` is a literal and may be negative", "round(2.345, 2)"},
			{"floor", parameters{x}, whole(math.Floor, downward), "Rounded down", "floor(-2.5)"},
			{"ceil ceiling", parameters{x}, whole(math.Ceil, upward), "Rounded up", "ceil(2.1)"},
			{"trunc", parameters{x}, whole(math.Trunc, towardZero), "Rounded toward zero", "trunc(-2.7)"},
			{"power pow", parameters{double("x"), double("y")}, perRow(doubleType, func(r *row) { r.putFloat(power(r.float(0), r.float(1))) }), "`x` to the power of `y`, as a float", "power(2, 10)"},
			{"sqrt", parameters{double("x")}, floatFunction(math.Sqrt), "The square root, as a float. That of a negative number is NaN", "sqrt(2.25)"},
			{"ln", parameters{double("x")}, floatFunction(logarithm), "The natural logarithm, as a float. That of 0 is -Infinity, and that of a negative number NaN", "ln(1)"},
			{"sign", parameters{x}, sign, "-1, 0 or 1", "sign(-2.5)"},
			{"mod", parameters{anything("a"), anything("b")}, remainder, "`a % b`, which has the sign of `a`", "mod(-7, 3)"},
		}},
		{"Dates and times", []function{
			{"date", parameters{anything("when")}, toDate, "`CAST(when AS DATE)`", "date(TIMESTAMP '2026-11-30 08:15')"},
			{"year", parameters{at}, part("year"), "The year", "year(DATE '2026-11-30')"},
			{"quarter", parameters{at}, part("quarter"), "The quarter, from 1", "quarter(DATE '2026-11-30')"},
			{"month", parameters{at}, part("month"), "The month, from 1", "month(DATE '2026-11-30')"},
			{"monthname", parameters{at}, monthName, "The month's English name", "monthname(DATE '2026-11-30')"},
			{"week weekofyear", parameters{at}, part("week"), "The ISO week", "week(DATE '2027-01-01')"},
			{"day dayofmonth", parameters{at}, part("day"), "The day of the month", "day(DATE '2026-11-30')"},
			{"dayofyear", parameters{at}, part("doy"), "The day of the year", "dayofyear(DATE '2026-02-01')"},
			{"dayofweek weekday", parameters{at}, part("dow"), "0 for Sunday to 6 for Saturday", "dayofweek(DATE '2026-11-29')"},
			{"isodow", parameters{at}, part("isodow"), "1 for Monday to 7 for Sunday", "isodow(DATE '2026-11-29')"},
			{"hour", parameters{at}, part("hour"), "The hour, also of a time", "hour(TIME '08:15:30')"},
			{"minute", parameters{at}, part("minute"), "The minute, also of a time", "minute(TIME '08:15:30')"},
			{"second", parameters{at}, part("second"), "The whole second, also of a time", "second(TIME '08:15:30.9')"},
			{"epoch", parameters{at}, part("epoch"), "The seconds since 1970", "epoch(TIMESTAMP '1970-01-01 00:01:00.5')"},
			{"date_part datepart", parameters{text("part"), at}, datePart, "Any of the above by its name, or `isoyear`. Also `EXTRACT(part FROM when)`", "EXTRACT(month FROM DATE '2026-11-30')"},
			{"date_trunc datetrunc", parameters{text("unit"), at}, dateTrunc, "The start of the `unit`. A week starts on Monday", "date_trunc('month', DATE '2026-11-30')"},
			{"time_bucket", parameters{interval("width"), at}, timeBucket, "The start of the period of a literal `INTERVAL`. Periods count from 2000-01-03, or months from 2000-01-01", "time_bucket(INTERVAL 15 MINUTES, TIMESTAMP '2026-11-30 08:20')"},
			{"date_add", parameters{anything("when"), interval("interval")}, dateAdd, "`when + interval`", "date_add(DATE '2026-11-30', INTERVAL 1 MONTH)"},
			{"date_diff datediff", parameters{text("unit"), moment("from"), moment("to")}, dateDiff, "How many starts of the `unit` are passed. Weeks are whole periods of seven days", "date_diff('month', DATE '2026-11-30', DATE '2026-12-01')"},
			{"strftime", parameters{at, text("format")}, formatMoment, "As text, with `%Y %y %m %d %j %G %V %H %I %M %S %f %p %a %A %b %B %-m %-d %-H %%`", "strftime(DATE '2026-11-30', '%d.%m.%Y')"},
			{"strptime", parameters{s, text("format")}, parseTimestamp, "The timestamp in a text, with the same specifiers except `%j`, `%G` and `%V`. With `%z`, such as `+01:00`, a `timestamptz`", "strptime('30.11.2026', '%d.%m.%Y')"},
			{"try_strptime", parameters{s, text("format")}, parseTimestamp, "The same, or NULL if the text does not match", "try_strptime('n/a', '%d.%m.%Y')"},
			{"make_date", parameters{integer("year"), integer("month"), integer("day")}, perRow(dateType, makeDate), "That date", "make_date(2026, 11, 30)"},
			{"make_timestamp", parameters{integer("year"), integer("month"), integer("day"), integer("hour"), integer("minute"), double("seconds")}, perRow(microsType, makeTimestamp), "That timestamp", "make_timestamp(2026, 11, 30, 8, 15, 0.5)"},
			{"last_day", parameters{at}, lastDay, "The last day of the month", "last_day(DATE '2028-02-03')"},
			{"to_timestamp", parameters{double("seconds")}, perRow(instantType, toTimestamp), "The `timestamptz` that many seconds after 1970", "to_timestamp(60.5)"},
			{"epoch_ms", parameters{anything("value")}, epochMillis, "The `timestamp` that many milliseconds after 1970, or the milliseconds of a timestamp", "epoch_ms(60500)"},
			{"timezone", parameters{text("zone"), anything("when")}, inZone, "The local time of a `timestamptz`, or the `timestamptz` of a [local time](../guides/columns.md#time-zones). Also `when AT TIME ZONE zone`", "TIMESTAMP '2026-07-01 12:00' AT TIME ZONE 'Europe/Berlin'"},
		}},
		{"Lists and JSON", []function{
			{"string_split str_split", parameters{s, text("separator")}, stringSplit, "The list of the parts. An empty separator splits into characters, and NULL does not split", "len(string_split('a,b', ','))"},
			{"array_to_string", parameters{list("list"), text("separator")}, joinList, "The elements that are not NULL, as text with a separator between them", "array_to_string(string_split('a,b', ','), '|')"},
			{"list_extract", parameters{list("list"), integer("n")}, listExtract, "The `n`th element, from 1, or from the end if it is negative, or NULL. Also `list[n]`", "string_split('a,b', ',')[-1]"},
			{"list_contains", parameters{list("list"), anything("value")}, listContains, "Whether an element equals `value`. An empty list gives false even for NULL", "list_contains(string_split('a,b', ','), 'b')"},
			{"json_extract_string", parameters{anything("json"), anything("path")}, jsonExtractString, "The value at a [path](../guides/columns.md#json-values) as text, or NULL. Also `json ->> path`", `'{"a": [5, 6]}' ->> '$.a[0]'`},
			{"json_array_length", parameters{anything("json"), text("[path]")}, jsonArrayLength, "The number of an array's elements, 0 for any other value, or NULL if the path is missing", "json_array_length('[5, 6]')"},
			{"to_json", parameters{anything("value")}, toJSON, "The value as JSON", "to_json(string_split('a,b', ','))"},
		}},
	}
}
