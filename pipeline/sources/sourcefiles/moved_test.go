package sourcefiles

import (
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

func TestMovedPath(t *testing.T) {
	modified := time.Date(2027, 1, 5, 16, 18, 12, 0, time.UTC)
	for _, c := range []struct {
		pattern, name string
		n             int
		want          string
	}{
		{"/in/*.csv", "/in/a.csv", 0, "/done/a.csv"},
		{"/in/a.csv", "/in/a.csv", 0, "/done/a.csv"},
		{"/in", "/in/dt=1/a.csv.gz", 1, "/done/dt=1/a.20270105T161812Z.csv.gz"},
		{"s3://b/in/", "s3://b/in/a", 2, "/done/a.20270105T161812Z-2"},
		{"/in/*/p.csv", "/in/de/p.csv", 0, "/done/de/p.csv"},
		{"/work [1]/in/*.csv", "/work [1]/in/a.csv", 0, "/done/a.csv"},
		{"/in/*.csv", "/elsewhere/a.csv", 0, ""},
	} {
		if got := MovedPath(plan.Source{Path: c.pattern}, "/done", c.name, modified, c.n); got != c.want {
			t.Errorf("%s of %s: got %q, want %q", c.name, c.pattern, got, c.want)
		}
	}
}
