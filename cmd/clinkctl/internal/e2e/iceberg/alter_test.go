//go:build integration && !slim

package iceberg

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage"
)

func (f *fixture) place() (stage.Backend, stage.Place) {
	backend, err := production.Wiring().Backend(f.to)
	check(f.T, err)
	at, err := backend.Expand(f.to, map[string]any{"table": f.name}, 0)
	check(f.T, err)
	return backend, at
}

// alter returns the statements, or the text of the expected error.
func (f *fixture) alter(want error, dryRun bool, changes string) string {
	f.T.Helper()
	backend, at := f.place()
	statements, err := backend.Tables.Alter(f.T.Context(), at, harness.Changes(f.T, strings.Fields(changes)...), dryRun)
	if !errors.Is(err, want) {
		f.T.Fatalf("%s: got %v, want %v", changes, err, want)
	} else if err != nil {
		return err.Error()
	}
	return strings.Join(statements, "\n")
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q lacks %q", text, part)
		}
	}
}

func TestAlter(t *testing.T) {
	for _, kind := range []string{"rest", "sqlite"} {
		f := newFixture(t, kind)
		backend, at := f.place()
		harness.AssertColumns(t, backend, at, "")
		f.WriteFile("a.csv", "id,d,f\n1,1.5,0.5\n")
		f.run(0, "--from", f.Path("a.csv"), "--columns", "id:int32!,d:decimal(3,1),f:float32", "--partition-by", "id")
		f.python(`t.transaction().set_properties({"schema.name-mapping.default": t.schema().name_mapping.model_dump_json()}).commit_transaction()`)
		contains(t, f.alter(stage.ErrRefused, false, "new:int64 id:decimal(3,1) d:decimal(3,2) f:string"), `"id"`, `"d"`, `"f"`)
		const changes = "ID:int64 d:int64 f:float64 a.b:json l:list<int8>"
		contains(t, f.alter(nil, true, changes), "ALTER COLUMN `id` TYPE bigint", "ADD COLUMN `l` array<int>")
		harness.AssertColumns(t, backend, at, "id int32 required; d decimal(3,1); f float32")
		f.alter(nil, false, changes)
		if again := f.alter(nil, false, changes); again != "" {
			t.Error(again)
		}
		harness.AssertColumns(t, backend, at, "id int64 required; d decimal(20,1); f float64; a.b string; l list<int32>")
		f.expect("[m.names[0] for m in t.name_mapping()]", "['id', 'd', 'f', 'a.b', 'l']")
		f.WriteFile("b.csv", "id,d\n5000000000,1234.5\n")
		f.run(0, "--from", f.Path("b.csv"), "--key", "b")
		f.expect(ids+`, sum(t.scan().to_arrow()["d"].to_pylist())`, "[1, 5000000000] 1236.0")
		f.run(0, "--from", f.Path("b.csv"), "--key", "c", "--mode", "replace")
		f.expect(ids, "[5000000000]")
	}
}

func TestAlterBeforeResume(t *testing.T) {
	f := newFixture(t, "rest")
	f.interrupt("--columns", "id:int32,name:string", "--partition-by", "id")
	f.alter(nil, false, "id:int64 a:date")
	f.call(0, "resume", f.Token())
	f.expect(ids+`, len(t.scan(row_filter="id = 3").to_arrow())`, allIDs+" 1")
}

func TestAlterReplies(t *testing.T) {
	f := newFixture(t, "rest")
	f.run(0)
	onAlter := func(handle func(w http.ResponseWriter, send func())) {
		f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if !bytes.Contains(peek(r), []byte("add-schema")) {
				next.ServeHTTP(w, r)
				return
			}
			f.intercept.Store(nil)
			handle(w, func() { next.ServeHTTP(httptest.NewRecorder(), r) })
		})))
	}
	onAlter(func(w http.ResponseWriter, _ func()) { w.WriteHeader(http.StatusForbidden) })
	contains(t, f.alter(stage.ErrRefused, false, "a:int64"), "administrator", "ADD COLUMN `a` bigint")
	onAlter(func(w http.ResponseWriter, send func()) { send(); w.WriteHeader(http.StatusBadGateway) })
	f.alter(nil, false, "a:int64")
	onAlter(func(w http.ResponseWriter, send func()) {
		_, _ = harness.PyIceberg(f.properties, f.name, `t.update_schema().add_column("b", types.LongType()).commit()`) // the columns show a failure
		send()
		w.WriteHeader(http.StatusConflict)
	})
	f.alter(nil, false, "c:date b:int32")
	backend, at := f.place()
	harness.AssertColumns(t, backend, at, "id int64; name string; a int64; b int64; c date")
}
