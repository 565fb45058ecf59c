package transform

import (
	"encoding/json"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// columnOf returns a batch with one column x. NULL stands for itself.
func columnOf(t *testing.T, typeName string, values []string) (Scope, *columnar.Batch) {
	t.Helper()
	typ, invalid := sqlparse.ParseType(typeName)
	if invalid != nil {
		t.Fatal(invalid)
	}

	b := &columnar.Batch{Rows: len(values), Columns: make([]columnar.Vector, 1)}
	v := &b.Columns[0]
	for _, text := range values {
		switch {
		case text == "NULL":
			v.Null()
		case typ.Kind.Spans():
			v.AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(text))})
			b.Data = append(b.Data, text...)
		default:
			if err := v.Parse(typ, []byte(text)); err != nil {
				t.Fatal(text, err)
			}
		}
	}
	return Scope{Columns: []columnar.Column{{Name: "x", Type: typ}}, Vars: map[string]string{"total": "0.3"}}, b
}

// stored returns partials after they have been written to the state and read again.
func stored(t *testing.T, partials Partials) (read Partials) {
	t.Helper()
	data, err := json.Marshal(partials)
	if err == nil {
		err = json.Unmarshal(data, &read)
	}
	if err != nil {
		t.Fatal(err)
	}
	return read
}

// checkInPieces evaluates a check on values that are added in pieces of a size, each stored on its own.
func checkInPieces(t *testing.T, check, typeName string, values []string, size int) CheckResult {
	t.Helper()
	scope, _ := columnOf(t, typeName, nil)
	checks, err := CompileChecks([]string{check}, scope, nil)
	if err != nil {
		t.Fatal(err)
	}

	var all Partials
	for from := 0; from < len(values); from += size {
		_, b := columnOf(t, typeName, values[from:min(from+size, len(values))])
		piece, err := checks.Add(nil, b, nil)
		if err != nil {
			t.Fatal(err)
		}
		all = checks.Merge(all, stored(t, piece))
	}
	return checks.Evaluate(all, 4)[0]
}

func TestChecks(t *testing.T) {
	const nines = "99999999999999999999999999999999999999"
	for _, c := range []struct{ check, typ, values, want string }{
		{"sum(x) = {total}", "DECIMAL(4,2)", "0.1 0.2 NULL", "true: sum(x) = 0.30"},
		{"sum(x) > 0", "BIGINT", "9223372036854775807 9223372036854775807", "true: sum(x) = 18446744073709551614"},
		{"sum(x) = 1", "DECIMAL(38,0)", nines + " " + nines + " -" + nines + " 1 -" + nines, "true: sum(x) = 1"},
		{"sum(x) > 0", "DECIMAL(38,0)", nines + " 1", "false: sum(x) has more than 38 digits"},
		{"sum(x) = 1", "DOUBLE", "1e300 1 -1e300", "true: sum(x) = 1"},
		{"sum(x) < 1", "DOUBLE", "Infinity -Infinity", "false: sum(x) = NaN"},
		{"avg(x) = 1.5", "INTEGER", "1 2 NULL", "true: avg(x) = 1.5"},
		{"sum(x) >= 0", "INTEGER", "NULL NULL", "false: sum(x) = NULL, its result is NULL"},
		{"count(*) = 0 AND coalesce(sum(x), 0) = 0", "INTEGER", "", "true: count(*) = 0, sum(x) = NULL"},
		{"COUNT(X) >= 0.8 * Previous_Count", "INTEGER", "1 2 3 NULL", "false: count(X) = 3, previous_count = 4"},
		{"min(x) < max(x)", "VARCHAR", "b a NULL c", `true: min(x) = "a", max(x) = "c"`},
		{"max(x) >= '2026-01-31'", "DATE", "2026-01-30 2026-01-02", "false: max(x) = 2026-01-30"},
		{"sum(10 // x) FILTER (WHERE x <> 0) = 15", "INTEGER", "0 1 2", "true: sum(10 // x) FILTER (WHERE x <> 0) = 15"},
		{"sum(x::INTEGER) FILTER (WHERE x <> 'n/a') = 3", "VARCHAR", "1 n/a 2", "true: sum(CAST(x AS INTEGER)) FILTER (WHERE x <> 'n/a') = 3"},
	} {
		for _, size := range []int{1, 2, 100} {
			r := checkInPieces(t, c.check, c.typ, strings.Fields(c.values), size)
			details := r.Values
			if r.Problem != "" {
				details = append(details, r.Problem)
			}
			if got := strconv.FormatBool(r.Passed) + ": " + strings.Join(details, ", "); got != c.want {
				t.Errorf("%s in pieces of %d: %s, want %s", c.check, size, got, c.want)
			}
		}
	}
}

func TestSumOfFloatsIgnoresTheirOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	values := make([]string, 200)
	for i := range values {
		values[i] = strconv.FormatFloat(random.NormFloat64(), 'f', -1, 64) + "e" + strconv.Itoa(random.IntN(30))
	}

	const check = "sum(x) > avg(x)"
	want := checkInPieces(t, check, "DOUBLE", values, len(values))
	for range 10 {
		random.Shuffle(len(values), func(i, j int) { values[i], values[j] = values[j], values[i] })
		if diff := cmp.Diff(want, checkInPieces(t, check, "DOUBLE", values, 1+random.IntN(50))); diff != "" {
			t.Fatal(diff)
		}
	}
}

func TestInvalidChecks(t *testing.T) {
	scope, _ := columnOf(t, "VARCHAR", nil)
	for check, want := range map[string]string{
		"x > 0":                       "is not inside count",
		"1 = 1":                       "has no aggregate",
		"count(*)":                    "must be BOOLEAN",
		"sum(x) > 0":                  "sum needs a number",
		"sum(*) > 0":                  "needs a column",
		"count() > 0":                 "needs a column",
		"max(y) > 0":                  "unknown column",
		"max(min(x)) > ''":            "cannot contain another",
		"count(DISTINCT x) > 0":       "distinct",
		"count(*) FILTER":             "FILTER (WHERE condition)",
		"count(*) FILTER (":           "FILTER (WHERE condition)",
		"count(*) FILTER (WHERE x":    "never closed",
		"count(*) FILTER (WHERE) = 0": "unexpected end",
		"count(*) > (SELECT 1)":       "cannot have a query",
	} {
		if _, err := CompileChecks([]string{check}, scope, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", check, err, want)
		}
	}
}
