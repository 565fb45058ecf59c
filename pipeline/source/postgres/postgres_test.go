package postgres

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

func TestReached(t *testing.T) {
	services := filepath.Join(t.TempDir(), "services")
	if err := os.WriteFile(services, []byte("[shop]\nhost=a.invalid\ndbname=orders\npassword=secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ url, env, want string }{
		{"etl@db.invalid/shop", "PGDATABASE=one PGHOST=a.invalid PGPORT=1", "shop"},
		{"etl@db.invalid", "PGDATABASE=one", "one"},
		{"etl:secret@db.invalid?connect_timeout=5&sslmode=disable", "PGDATABASE=one", "one"},
		{"etl@db.invalid", "", "etl"},
		{"db.invalid", "PGUSER=report", "report"},
		{"etl@?host=db.invalid", "PGHOST=a.invalid", "etl"},
		{"etl@", "", "etl at localhost:5432"},
		{"etl@", "PGHOST=/srv/pg PGPORT=5433", "etl at /srv/pg:5433"},
		{"/shop", "PGHOST=b.invalid,A.invalid PGPASSWORD=secret", "shop at a.invalid:5432,b.invalid:5432"},
		{"/shop", "PGHOST=a.invalid,b.invalid PGSSLMODE=disable", "shop at a.invalid:5432,b.invalid:5432"},
		{"", "PGSERVICE=shop", "orders at a.invalid:5432"},
		{"?service=shop", "", "orders"},
		{"?service=unknown", "", ""},
	} {
		t.Run(c.url+" "+c.env, func(t *testing.T) {
			for _, variable := range os.Environ() {
				if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "PG") {
					t.Setenv(name, "")
				}
			}
			for variable := range strings.FieldsSeq(c.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			t.Setenv("PGSERVICEFILE", services)
			s, err := Connector().Open(t.Context(), plan.Plan{Source: plan.Source{URL: "postgres://" + c.url, Table: "t"}})
			if err != nil {
				t.Fatal(err)
			}
			if got := s.(source.Locator).Reached(); got != c.want {
				t.Errorf("reached %q, want %q", got, c.want)
			}
		})
	}
}
