//go:build !slim

package iceberg

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

func TestInvalidOptions(t *testing.T) {
	type given = map[string]any
	for _, c := range []struct {
		to    string
		given given
		want  string
	}{
		{"https://user:hunter2@host?table=a.b", nil, "cannot hold credentials"},
		{"https://host?table=a.b&token=hunter2", nil, "only the parameters"},
		{"https://host:hunter2", nil, "invalid catalog URL"},
		{"https://host?table=a.b", given{"token": "hunter2"}, "env:NAME"},
		{"https://host?table=a.b", given{"table": "a.c"}, "set once"},
		{"https://host?table=a.b", given{"mode": "upsert", "delete_missing": true}, "replace"},
		{"https://host", given{"table": "orders"}, "NAMESPACE.TABLE"},
		{"sqlite:///c.db", given{"table": "a.b/c"}, "NAMESPACE.TABLE"},
		{"sqlite:///c.db?table=a.b", given{"sigv4": "glue"}, "only to a REST catalog"},
		{"sqlite:///c.db?table=a.b", given{"location": "/t"}, "create_table"},
	} {
		_, err := Backend(nil, nil).Expand("iceberg+"+c.to, c.given, 0)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s %v: got %v, want %q and no secret", c.to, c.given, err, c.want)
		}
	}
}

func TestRelativeCatalogPathWithSpace(t *testing.T) {
	at, err := Backend(nil, nil).Expand("iceberg+sqlite://my lake/c.db?table=a.b", nil, 0)
	if err != nil || !strings.Contains(at.To, "/iceberg/my%20lake/c.db?") {
		t.Errorf("got %q, %v", at.To, err)
	}
}

func TestLocations(t *testing.T) {
	expand := func(to string, given map[string]any, _ int64) (stage.Place, error) {
		return stage.Place{To: to, Reach: given}, nil
	}
	s := newStorage([]stage.Backend{{}, {Scheme: "s3", Expand: expand}, {Scheme: "az", Expand: expand}}, nil)
	for location, want := range map[string]string{
		"file:/a b": "/a b", "file:///a": "/a", "/a/": "/a", "s3a://b/t": "s3://b/t",
		"abfss://c@acme.dfs.core.windows.net/t": "az://c/tacme",
		"file://host/a":                         "", "relative": "", "/a%20b": "",
	} {
		_, at, err := s.resolve(location)
		if account, _ := at.Reach["account"].(string); at.To+account != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %+v, %v; want %q", location, at, err, want)
		}
	}
}

func TestTimeTransformsMatchLibrary(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		micros := (random.Int64N(200_000)-100_000)*24*time.Hour.Microseconds() - random.Int64N(2)
		for _, unit := range []iceberg.Transform{iceberg.YearTransform{}, iceberg.MonthTransform{}, iceberg.DayTransform{}, iceberg.HourTransform{}} {
			want := unit.Apply(iceberg.Optional[iceberg.Literal]{Valid: true, Val: iceberg.TimestampLiteral(micros)}).Val.Any()
			if got := sinceEpoch(unit, &columnar.Vector{I64: []int64{micros}}, columnar.Timestamp, 0); fmt.Sprint(got) != fmt.Sprintf("%d", want) {
				t.Fatalf("%s(%d) = %d, want %d", unit, micros, got, want)
			}
		}
	}
}
