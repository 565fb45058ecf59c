package local_test

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	anyDay  = `20[0-9]{2}-(0[1-9]|1[0-2])-(0[1-9]|1[0-9]|2[0-8])`
	anyTime = `([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9](\.[0-9]{1,9})?`
)

// spellings has patterns for the values of each inferred type. All are valid in JSON.
var spellings = []struct {
	pattern string
	quoted  bool // in JSON
}{
	{pattern: `0|-?[1-9][0-9]{0,17}`},
	{pattern: `-?[1-9][0-9]{0,8}(\.[0-9]{1,6})?`},
	{pattern: `-?[1-9]\.[0-9]{1,6}[eE][-+][0-9]{1,2}`},
	{pattern: `true|false`},
	{pattern: anyDay, quoted: true},
	{pattern: anyTime, quoted: true},
	{pattern: anyDay + `[T ]` + anyTime, quoted: true},
	{pattern: anyDay + `[T ]` + anyTime + `(Z|[-+](0[0-9]|1[0-2]):[03]0)`, quoted: true},
	{pattern: `x[a-zé ]{0,5}x`, quoted: true},
}

// spelledRows has the same rows in several forms.
type spelledRows struct {
	csv, flat, nested string
}

// drawRows returns rows with an id, and those among them whose id is odd.
func drawRows(t *rapid.T) (all, odd spelledRows) {
	columns := rapid.SliceOfN(rapid.IntRange(0, len(spellings)-1), 1, 5).Draw(t, "columns")
	header := "id"
	for i := range columns {
		header += fmt.Sprint(",c", i)
	}
	all.csv = header + "\n"
	odd.csv = header + "\n"

	rows := rapid.IntRange(1, 12).Draw(t, "rows")
	for id := 1; id <= rows; id++ {
		var fields, members []string
		for i, column := range columns {
			field, value := drawValue(t, column, id > 1)
			fields = append(fields, field)
			members = append(members, fmt.Sprintf(`"c%d":%s`, i, value))
		}

		object := strings.Join(members, ",")
		add := func(to *spelledRows) {
			to.csv += fmt.Sprintf("%d,%s\n", id, strings.Join(fields, ","))
			to.flat += fmt.Sprintf(`{"id":%d,%s}`+"\n", id, object)
			to.nested += fmt.Sprintf(`{"id":%d,"one":{%s},"many":[{%[2]s},null]}`+"\n", id, object)
		}
		add(&all)
		if id%2 == 1 {
			add(&odd)
		}
	}
	return all, odd
}

// drawValue returns a value as CSV and JSON write it.
func drawValue(t *rapid.T, column int, mayBeNull bool) (field, value string) {
	if mayBeNull && rapid.IntRange(0, 4).Draw(t, "null") == 0 {
		return "", "null"
	}

	field = rapid.StringMatching(spellings[column].pattern).Draw(t, "value")
	if spellings[column].quoted {
		return field, `"` + field + `"`
	}
	return field, field
}

// A filter changes no byte of the rows that it keeps. A failure prints its seed, for -rapid.seed.
func TestKeptSpellingRoundTrips(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	rapid.Check(t, func(t *rapid.T) {
		all, odd := drawRows(t)
		for _, c := range []struct{ file, text, format, want string }{
			{"in.csv", all.csv, "csv", odd.csv},
			{"in.ndjson", all.flat, "csv", odd.csv},
			{"in.ndjson", all.flat, "ndjson", odd.flat},
			{"in.ndjson", all.nested, "ndjson", odd.nested},
		} {
			w.WriteFile(c.file, c.text)
			r := w.Run("run", "--from", w.Path(c.file), "--to", "-", "--format", c.format, "--where", "id % 2 = 1", "--set", "source.keep_spelling=true")
			if r.Code != 0 || r.Out != c.want {
				t.Fatalf("%s to %s: exit %d\n%s\ngot:\n%swant:\n%s", c.file, c.format, r.Code, r.Err, r.Out, c.want)
			}
		}
	})
}
