package allowlist

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

type m = map[string]any

const workerURL = "postgres://etl:secret@db/shop"

var errOpened = errors.New("opened")

type unopenedTables struct{}

func (unopenedTables) Describe(context.Context, stage.Place) ([]stage.TableColumn, error) {
	return nil, errOpened
}

func (unopenedTables) Alter(context.Context, stage.Place, []stage.ColumnChange, bool) ([]string, error) {
	return nil, errOpened
}

// restricted returns the production connectors behind a list. They return errOpened instead of connecting.
func restricted(t *testing.T, entries ...string) wiring.Wiring {
	t.Helper()
	w := production.Wiring()
	w.Environ = func() []string { return []string{"DATABASE=" + workerURL} }
	for i := range w.Backends {
		b := &w.Backends[i]
		b.Open = func(context.Context, stage.Place, bool) (stage.Sink, error) { return nil, errOpened }
		b.Store = func(context.Context, stage.Place) (stage.Store, error) { return nil, errOpened }
		b.State = func(context.Context, stage.Place) (runstate.Objects, error) { return nil, errOpened }
		b.Tables = unopenedTables{}
		b.Columns = func(context.Context, stage.Place, []columnar.Column) ([]columnar.Column, error) {
			return nil, errOpened
		}
	}
	for i := range w.Connectors {
		w.Connectors[i].Open = func(context.Context, plan.Plan) (source.Snapshot, error) { return nil, errOpened }
	}
	list, err := Parse(strings.Join(entries, ","))
	if err != nil {
		t.Fatal(err)
	}
	return list.Restrict(w)
}

// checkNeeds checks that open succeeds with all the entries, and names each one that is left out.
func checkNeeds(t *testing.T, needs string, open func(wiring.Wiring) []error) {
	t.Helper()
	entries := strings.Fields(needs)
	for _, err := range open(restricted(t, entries...)) {
		if err != errOpened {
			t.Errorf("with %s: %v", needs, err)
		}
	}
	for i, entry := range entries {
		if name, ok := strings.CutPrefix(entry, "env:"); ok {
			t.Setenv(name, "value")
		}
		for _, err := range open(restricted(t, slices.Delete(slices.Clone(entries), i, i+1)...)) {
			if !errors.Is(err, stage.ErrRefused) || !strings.Contains(err.Error(), "allow "+entry+";") {
				t.Errorf("without %s: %v", entry, err)
			}
		}
	}
}

func checkPlaces(t *testing.T, places map[string]stage.Place) {
	t.Helper()
	for needs, at := range places {
		checkNeeds(t, needs, func(w wiring.Wiring) []error {
			b, err := w.Backend(at.To)
			if err != nil {
				t.Fatal(err)
			}
			_, sink := b.Open(t.Context(), at, true)
			_, store := b.Store(t.Context(), at)
			_, state := b.State(t.Context(), at)
			_, columns := b.Columns(t.Context(), at, nil)
			_, describe := b.Tables.Describe(t.Context(), at)
			_, alter := b.Tables.Alter(t.Context(), at, nil, false)
			return []error{sink, store, state, columns, describe, alter}
		})
	}
}

func TestPlaces(t *testing.T) {
	checkPlaces(t, map[string]stage.Place{
		"file:/etc/passwd": {To: "/etc/passwd"},
		"s3://lake https://minio:9000 http://proxy profile:admin file:/ca.pem env:KEY": {To: "s3://lake/out", Shape: m{"customer_key": "env:KEY"},
			Reach: m{"endpoint": "https://minio:9000/", "proxy": "http://proxy", "profile": "admin", "ca": "/ca.pem", "region": "eu"}},
		"webhdfs://nn webhdfs://nn2:9870 webhdfs://10.0.0.5 file:/token": {To: "webhdfs://nn/x",
			Reach: m{"namenodes": []any{"nn", "nn2:9870"}, "host_map": []any{"dn=10.0.0.5"}, "delegation_token": "file:/token"}},
		"hdfs://nn:8020 file:/etl.keytab file:/conf": {To: "hdfs://nn:8020/x", Reach: m{"keytab": "/etl.keytab", "conf": "/conf"}},
		"sftp://u@host env:KEY":                      {To: "sftp://u@host/in", Reach: m{"key_file": "env:KEY"}},
		"kafka://a:9092 kafka://b:1 file:/password":  {To: "kafka://u@a,b:1/t", Reach: m{"password": "file:/password"}},
		"redis://h s3://spool":                       {To: "redis://h/0?table=t", Spool: "s3://spool/x", SpoolBackend: &stage.Backend{}},
		"cassandra://a cassandra://b file:/key":      {To: "cassandra://a,b/shop?ssl-key=/key&table=t"},
		"mysql:// mysql://?socket=/run/a.sock":       {To: "mysql:///shop?socket=/run/a.sock&table=t"},
		"env:DATABASE":                               {To: "postgres://db/shop?table=t", URL: workerURL, URLEnv: "DATABASE"},
		"env:DATABASE postgres://stored":             {To: "postgres://stored/shop?table=t", URL: workerURL, URLEnv: "DATABASE"},
		"env:DATABASE postgres://other":              {To: "postgres://other/shop?table=t", URL: "postgres://other/shop", URLEnv: "DATABASE"},
	})
}

func TestUnsetVariableIsNotNamed(t *testing.T) {
	err := List{}.check([]string{"env:hunter2"})
	if !errors.Is(err, stage.ErrRefused) || strings.Contains(err.Error(), "hunter2") {
		t.Error(err)
	}
}

func TestSources(t *testing.T) {
	for needs, src := range map[string]plan.Source{
		"env:DATABASE":    {Connector: "postgres", URL: workerURL, URLEnv: "DATABASE"},
		"mysql://db:3307": {Connector: "mysql", URL: "mariadb://etl@db:3307/shop"},
		"postgres://db postgres://?host=other postgres://?port=1 postgres://?service=s file:/pgpass": {
			Connector: "postgres", URL: "postgresql://db/shop?host=other&port=1&service=s&passfile=/pgpass&sslrootcert=system"},
	} {
		src.Path = src.URL
		checkNeeds(t, needs, func(w wiring.Wiring) []error {
			_, _, err := w.Sources().Find(t.Context(), plan.Plan{Source: src})
			return []error{err}
		})
	}
	for _, connector := range []string{"sqlite", plan.ConnectorCommand, plan.ConnectorPipe, plan.ConnectorDuckDB} {
		if _, _, err := restricted(t).Sources().Find(t.Context(), plan.Plan{Source: plan.Source{Connector: connector}}); !errors.Is(err, stage.ErrRefused) {
			t.Errorf("%s: %v", connector, err)
		}
	}
}

func TestStoreReadsOnlyListedBuckets(t *testing.T) {
	w := wiring.Wiring{Backends: []stage.Backend{{Scheme: "s3", Store: func(context.Context, stage.Place) (stage.Store, error) { return nil, nil }}}}
	store, err := List{"s3://lake": true}.Restrict(w).Backends[0].Store(t.Context(), stage.Place{To: "s3://lake/a.csv"})
	if err != nil {
		t.Fatal(err)
	}
	const other = "s3://payroll/a.csv"
	_, list := store.List(t.Context(), other)
	_, stat := store.Stat(t.Context(), other)
	_, fingerprint := store.Fingerprint(t.Context(), other)
	_, open := store.Open(t.Context(), other, "", 0)
	for i, err := range []error{list, stat, fingerprint, open} {
		if !errors.Is(err, stage.ErrRefused) {
			t.Errorf("call %d: %v", i, err)
		}
	}
}

func TestParseRejectsWhatCouldNeverMatch(t *testing.T) {
	for _, entry := range []string{"db:5432", "postgres://u:secret@db", "sftp://u:secret@host", "s3://lake/prefix", "env:", "/etc/ca.pem"} {
		if _, err := Parse("s3://lake/, " + entry); err == nil || !strings.HasPrefix(err.Error(), "entry 2 ") || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", entry, err)
		}
	}
}

// A new option that names a server, file or secret would bypass the list unless it says so.
func TestOptionsDeclareTheirResources(t *testing.T) {
	suspect := regexp.MustCompile(`env:NAME|\bURL\b|host:port|[Dd]irectory|PEM| file[;,]|[Pp]rofile in|[Ll]ocation\b`)
	for _, b := range production.Wiring().Included() {
		if b.Capabilities != nil && b.ParseURL == nil {
			t.Errorf("%s has no ParseURL", b.Name)
		}
		for _, key := range b.Options {
			text := slices.Contains(key.Takes, setting.Text) || slices.Contains(key.Takes, setting.Texts)
			if text && key.Resource == "" && suspect.MatchString(key.Help) {
				t.Errorf("%s option %s needs a Resource: %s", b.Name, key.Path, key.Help)
			}
		}
	}
}
