package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

func TestSubmissionStoresAddressWithoutPassword(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://u@db/shop":                              "db/shop",
		"postgres://u:secret?secret@db:5432/shop":           "db:5432/shop",
		"postgres://u:secret?a=secret@db/shop?sslmode=off":  "db/shop",
		"postgres://u:secret@db/shop?application_name=a@b":  "db/shop",
		"postgres://db/shop?user=u&password=secret@secret":  "db/shop",
		"postgres://db?password=secret@secret":              "db",
		"postgres://u:secret?host=secret@db?dbname=shop":    "db?dbname=shop",
		"postgres://?port=1&password=a?host=secret&host=db": `?host=db\u0026port=1`,
		"mysql://u:secret@/shop?socket=/run/a.sock":         "/shop?socket=/run/a.sock",
		"mysql://u:secret@secret/secret?secret@db/shop":     "db/shop",
		"kafka://u:secret#secret@a:9092,b:9092/topic?tls":   "a:9092,b:9092/topic",
	} {
		c := newCluster(t, newWorld(t, 1, 2), "k", func(p *plan.Plan) { p.Source.URL, p.Source.URLEnv = url, "DATABASE" })
		request, err := c.store.Get(t.Context(), c.store.Names()[0])
		must(t, err)
		if text := string(request); strings.Contains(text, "secret") || !strings.Contains(text, `"address":"`+want+`"`) {
			t.Errorf("%s: want the address %s in %s", url, want, text)
		}
	}
}
