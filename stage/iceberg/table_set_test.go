//go:build !slim

package iceberg

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
	"github.com/clinkctl/clinkctl/stage/options"
)

// testSet is the tables shop.{table} in a SQLite catalog. Each has the columns of a testTable.
type testSet struct {
	*testTable
	backend stage.Backend
}

const shopTables = "shop.{table}"

func newTestSet(t *testing.T) testSet {
	return testSet{newTestTable(t), Backend([]stage.Backend{file.Backend(vfs.OS(), cryptorand.Reader)}, cryptorand.Reader)}
}

func (t testSet) expand(given map[string]any) stage.Place {
	at, err := t.backend.Expand("iceberg+sqlite://"+t.dir+"/c.db", options.Join(given, map[string]any{"table": "a.b", "create_table": true}), 0)
	t.check(err)
	at.Schema = func(context.Context) (*columnar.Schema, error) { return &t.schema, nil }
	return at
}

func (t testSet) root(template string, given map[string]any) stage.Place {
	at, err := t.backend.TableSets.Root(t.expand(given), template)
	t.check(err)
	return at
}

func (t testSet) member(source stage.SourceTable, given map[string]any) stage.Place {
	at, err := t.backend.TableSets.Member(t.expand(given), shopTables, source)
	t.check(err)
	return at
}

func (t testSet) open(at stage.Place) stage.Sink {
	s, err := t.backend.Open(t.Context(), at, true)
	t.check(err)
	t.Cleanup(func() { t.check(s.Close()) })
	return s
}

func (t testSet) commit(s *sink, values ...int64) {
	run, err := runstate.NewToken(time.Now(), cryptorand.Reader)
	t.check(errors.Join(err, s.Probe(t.Context(), run)))
	handles := t.stage(s, runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 1}, values...)
	t.check(s.PublishAll(t.Context(), handles))
	if e, err := s.Inspect(t.Context(), handles[0]); err != nil || e.State != stage.Published {
		t.Fatalf("%+v, %v", e, err)
	}
}

func TestMemberNames(t *testing.T) {
	set := newTestSet(t)
	for name, want := range map[string]string{"Orders": "Orders", "a-b": "a-b", "a.b": "a_x2Eb", "a_x2Eb": "a_x2Eb", "../a b": "_x2E_x2E_x2Fa_x20b",
		"größe": "gr_xF6_xDFe", "{schema}": "_x7Bschema_x7D"} {
		at := set.member(stage.SourceTable{Schema: "main", Name: name}, nil)
		alone, err := set.backend.Expand("iceberg+sqlite://"+set.dir+"/c.db", map[string]any{"table": "shop." + want}, 0)
		if err != nil || at.To != alone.To || at.Under != set.root(shopTables, nil).To {
			t.Errorf("%s: got %s under %s, want %s; %v", name, at.To, at.Under, alone.To, err)
		}
	}
}

func TestInvalidRoots(t *testing.T) {
	backend := newTestSet(t).backend
	for _, c := range []struct {
		template string
		given    map[string]any
		want     string
	}{
		{"{table}", nil, "NAMESPACE.TABLE"},
		{"{schema}.t", nil, "must contain {table}"},
		{"{schema}.{table}", nil, "set iceberg.metadata_to"},
		{"shop.{table}", map[string]any{"create_table": true, "location": "/lake"}, "one directory"},
	} {
		at, err := backend.Expand("iceberg+https://catalog.invalid?table=a.b", c.given, 0)
		if err == nil {
			_, err = backend.TableSets.Root(at, c.template)
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.template, err, c.want)
		}
	}
	if _, err := backend.Expand("iceberg+https://catalog.invalid?table=a.b", map[string]any{keyOption: "id"}, 0); err == nil {
		t.Errorf("a job can set %s", keyOption)
	}
}

func TestRootIdentity(t *testing.T) {
	set := newTestSet(t)
	if _, err := set.backend.Open(t.Context(), set.root(shopTables, nil), false); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("before the first run: %v", err)
	}
	identity := set.open(set.root(shopTables, nil)).Identity()
	if set.open(set.root(shopTables, map[string]any{"mode": modeReplace, "partition_by": "f"})).Identity() != identity {
		t.Error("the root depends on the options of its tables")
	}
	for _, template := range []string{"shop.old_{table}", "{schema}.{table}"} {
		if set.open(set.root(template, nil)).Identity() == identity {
			t.Errorf("%s has the root of %s", template, shopTables)
		}
	}
}

func TestMemberRejectsAnotherRoot(t *testing.T) {
	set := newTestSet(t)
	orders, moved := stage.SourceTable{Name: "orders"}, map[string]any{"metadata_to": set.dir + "/moved"}
	rejects := func(given map[string]any, want string) {
		t.Helper()
		if _, err := set.backend.Open(t.Context(), set.member(orders, given), true); !errors.Is(err, stage.ErrRefused) || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	dir := set.open(set.root(shopTables, nil)).(*root).dir
	set.open(set.member(orders, nil))

	rejects(moved, "replace the latter directory with the former")
	other := set.open(set.root(shopTables, moved)).(*root).dir
	set.check(errors.Join(os.RemoveAll(other), os.Rename(dir, other)))
	s := set.open(set.member(orders, moved)).(*sink)

	rejects(nil, "remove the property "+rootPrefix)
	for name := range s.opened.Properties() {
		if strings.HasPrefix(name, rootPrefix) {
			set.check(s.setProperties(t.Context(), s.opened, map[string]string{name: ""}))
		}
	}
	set.open(set.member(orders, nil))
}

func TestCreatedMemberKeepsConstraints(t *testing.T) {
	set := newTestSet(t)
	replace := map[string]any{"mode": modeReplace}
	for i, c := range []struct {
		key, notNull string
		given        map[string]any
		want         string
	}{
		{"d", "d", replace, "true false [1]"},
		{"d", "d", nil, "false false []"},
		{"d", "f", replace, "false true []"},
		{"d f", "d f", replace, "true true []"},
	} {
		source := stage.SourceTable{Name: fmt.Sprint("t", i), PrimaryKey: strings.Fields(c.key), NotNull: strings.Fields(c.notNull)}
		s := set.open(set.member(source, c.given)).(*sink)
		schema := s.opened.CurrentSchema()
		if got := fmt.Sprint(schema.Field(0).Required, schema.Field(1).Required, schema.IdentifierFieldIDs); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
		set.commit(s, 1)
	}
}

func TestEmptyArtifact(t *testing.T) {
	set := newTestSet(t)
	set.schema.Columns[0].Type = columnar.Type{Kind: columnar.Int64}
	for name, partitions := range map[string][]any{"plain": {}, "partitioned": {"d"}} {
		open := func(mode string) *sink {
			return set.open(set.member(stage.SourceTable{Name: name}, map[string]any{"mode": mode, "partition_by": partitions})).(*sink)
		}
		for _, step := range []struct {
			mode   string
			values []int64
			rows   int64
		}{{modeReplace, nil, 0}, {modeAppend, []int64{1, 2}, 2}, {modeAppend, nil, 2}, {modeReplace, nil, 0}} {
			s := open(step.mode)
			set.commit(s, step.values...)
			if _, files := set.load(s); (replacement{data: files}).rows() != step.rows {
				t.Errorf("%s, %+v: the table has %d files", name, step, len(files))
			}
		}
	}
}

func TestMembersShareTheCatalog(t *testing.T) {
	set := newTestSet(t)
	r := set.open(set.root(shopTables, nil)).(*root)
	a := set.open(set.member(stage.SourceTable{Name: "a"}, nil)).(*sink)
	b := set.open(set.member(stage.SourceTable{Name: "b"}, map[string]any{"mode": modeReplace})).(*sink)
	if a.catalog != r.catalog || b.catalog != r.catalog {
		t.Error("the members have connections of their own")
	}
	set.check(errors.Join(r.Close(), a.Close()))
	set.commit(b, 1)
}

func TestLoadedMemberReleasesItsBuffers(t *testing.T) {
	set := newTestSet(t)
	s := set.open(set.member(stage.SourceTable{Name: "a"}, nil)).(*sink)
	l, err := s.layout(t.Context(), &set.schema)
	set.check(err)
	used := weak.Make(l)
	set.commit(s, 1)
	runtime.KeepAlive(l)
	runtime.GC()
	if used.Value() != nil {
		t.Error("the sink still holds the encoder")
	}
}
