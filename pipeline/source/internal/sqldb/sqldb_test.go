package sqldb

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

func TestQueryBindsOnlyVariablesInCode(t *testing.T) {
	for d, prefixes := range map[Dialect][]string{
		Postgres: {`'{a}'`, `'\'`, `E'''\'{a}'`, `date'\'`, `$$'{a}$$`, `$x$ $$ ; $x$`, `a$b$`, `/* /* */ {key} ' */`, `j ? 'a' #`, `"'"`, "--{key}'\n", `a[`},
		MySQL:    {`'\'{a}'`, `"\";"`, "`\\`", "#{key}'\n", `1--`, `/* /* */`, `{d '2020-01-01'}`},
		SQLite:   {`['{a}]`, `'\'`, "`?`", `'it''s'`},
	} {
		for _, prefix := range prefixes {
			want := prefix + " ? , ? "
			if d == Postgres {
				want = prefix + " $1 , $2 "
			}
			r, err := d.query(prefix+"{key},{date:%Y}; -- end", map[string]string{"key": "'", "date:%Y": "2026"})
			if err != nil || r.Query != want || !slices.Equal(r.Args, []string{"'", "2026"}) {
				t.Errorf("%s: got %+v, %v", prefix, r, err)
			}
		}
	}
}

func TestQueryErrors(t *testing.T) {
	for query, want := range map[string]string{
		"a\n'b": "line 2: unterminated", "/* /* */": "unterminated", "$a$": "unterminated", "{x}": "--var x=",
		"$1": "has no value", "{key}": "--key", "'{day}%'": "inside quotes", "a; b": "second statement",
	} {
		_, err := Postgres.query(query, map[string]string{"day": "1"})
		if !errors.Is(err, stage.ErrRefused) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", query, err, want)
		}
	}
}

func TestCursorStaysBelowAssignableValues(t *testing.T) {
	for _, c := range []struct {
		kind      columnar.Kind
		precision time.Duration
		now, want string
	}{
		{columnar.TimestampTZ, time.Millisecond, "2026-10-25T00:30:00.0057Z", "2026-10-25T00:30:00.004Z"},
		{columnar.Date, 0, "2026-06-01T22:30:00Z", "2026-06-01"},
		{columnar.Timestamp, time.Second, "2026-03-29T00:30:00.9Z", "2026-03-29T01:29:59"},
		// In Berlin, it is 02:30 twice on this day.
		{columnar.Timestamp, time.Second, "2026-10-25T00:30:00Z", "2026-10-25T01:59:59"},
		{columnar.Timestamp, time.Second, "2026-10-25T01:30:00Z", "2026-10-25T02:29:59"},
	} {
		cur, err := newCursor(Cursor{Precision: c.precision}, columnar.Type{Kind: c.kind}, &plan.Cursor{Zone: "Europe/Berlin"})
		now, parseErr := time.Parse(time.RFC3339, c.now)
		if err := errors.Join(err, parseErr); err != nil {
			t.Fatal(err)
		}
		high := cur.before(now)
		if parsed, err := cur.parse(c.want); err != nil || *parsed != *high || cur.text(high) != c.want {
			t.Errorf("%s at %s: got %s, want %s (%v)", c.kind, c.now, cur.text(high), c.want, err)
		}
	}
}
