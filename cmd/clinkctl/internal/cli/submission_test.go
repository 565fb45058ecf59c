package cli

import (
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/objects"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
)

// submit returns the stored request of an export to url. A PostgreSQL or MySQL URL is also the source.
func submit(t *testing.T, url, env string) (string, error) {
	t.Helper()
	a, store := &app{wiring: production.Wiring(), console: console{log: slog.New(slog.DiscardHandler)}}, objectstest.New()
	fsys := objects.New(store, objects.Env{Random: rand.Reader, Log: a.log, Now: time.Now, Sleep: retry.Sleep})
	scheme, _, _ := strings.Cut(url, "://")
	p := plan.Plan{Source: plan.Source{Path: "s3://lake/in.csv"}, Sinks: []plan.Sink{{To: scheme + "://db", URL: url, URLEnv: env}}}
	if scheme == "postgres" || scheme == "mysql" {
		p.Source = plan.Source{Connector: scheme, Path: scheme + "://db", URL: url, URLEnv: env}
	}
	if _, err := a.engine(stateLocation{fsys: fsys, dir: "/"}).Node().Submit(cluster.Submission{Plan: p}); err != nil {
		return "", err
	}
	request, err := store.Get(t.Context(), store.Names()[0])
	return string(request), err
}

// Workers compare addresses with those that released clients store, so these must not change.
func TestSubmissionStoresAddressWithoutPassword(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://u@db/shop":                             "db/shop",
		"postgres://u:secret?secret@db:5432/shop":          "db:5432/shop",
		"postgres://u:secret@db/my%20shop?sslmode=require": "db/my%20shop",
		"postgres://db/shop?user=u&password=secret":        "db/shop",
		"postgres://db?password=secret":                    "db",
		"postgres://u:secret@db?dbname=shop":               "db?dbname=shop",
		"postgres://?port=1&password=secret&host=db":       "?host=db&port=1",
		"mysql://u:secret@/shop?socket=/run/a.sock":        "/shop?socket=/run/a.sock",
		"redis://:secret@h/0?table=t":                      "h/0",
		"cassandra://u:secret@a,b:9043/shop":               "a,b:9043/shop",
		"kafka://u:secret#secret@a,b:9092/topic/":          "a,b:9092/topic/",
	} {
		request, err := submit(t, url, "DATABASE")
		address, _ := json.Marshal(want)
		if err != nil || strings.Contains(request, "secret") || !strings.Contains(request, `"address":`+string(address)) {
			t.Errorf("%s: want the address %s in %s: %v", url, want, request, err)
		}
	}
}

func TestSubmissionRejectsEveryPassword(t *testing.T) {
	for _, url := range []string{
		"redis://:48151623@h/0", "redis://:12;ab@h/0", "redis://:7 up@h/0", "rediss://h/0?password=1", "cassandra://u:7 up@h/shop",
		"postgres://u:7 up@db/shop", "postgres://db/shop?sslpassword=1", "mysql://:1@db/shop", "kafka://u:7 up@h/topic",
	} {
		if _, err := submit(t, url, ""); err == nil || !strings.Contains(err.Error(), "contains a password") {
			t.Errorf("%s: %v", url, err)
		}
	}
	for _, url := range []string{"redis://u@h:6379/0", "postgres://u@db/shop?passfile=/etc/pgpass", "postgres://db/shop?options=-c%20app.pwd=1"} {
		if request, err := submit(t, url, ""); err != nil || !strings.Contains(request, url) {
			t.Errorf("%s: %v: %s", url, err, request)
		}
	}
}
