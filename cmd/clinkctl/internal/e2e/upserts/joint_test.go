package upserts

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// jointRun drives a root and its members as the coordinator does. All tables have the columns id and ref.
type jointRun struct {
	*database
	backend stage.Backend
	run     runstate.Token
	root    *features.Sink
	loads   []features.TableLoad

	lockTimeout string // of the members
}

var jointSchema = &columnar.Schema{Columns: []columnar.Column{
	{Name: "id", Type: columnar.Type{Kind: columnar.String}}, {Name: "ref", Type: columnar.Type{Kind: columnar.String}}}}

const family = `CREATE TABLE parent (id int PRIMARY KEY, ref int); CREATE TABLE log (id int, ref int);
	CREATE TABLE child (id int PRIMARY KEY, ref int, CONSTRAINT to_parent FOREIGN KEY (ref) REFERENCES parent (id) ON DELETE CASCADE);
	INSERT INTO parent VALUES (9, 9); INSERT INTO child VALUES (9, 9)`

const familyRows = "SELECT (SELECT group_concat(id) FROM parent), (SELECT group_concat(id) FROM child), (SELECT count(*) FROM log)"

func (d *database) jointRun(began time.Time) *jointRun {
	backend, err := production.Wiring().Backend(d.to)
	assertEqual(d.T, nil, err)
	j := &jointRun{database: d, backend: backend, lockTimeout: "30s"}
	j.run, _ = runstate.NewToken(began, rand.Reader)
	at, err := j.backend.TableSets.Root(j.expand(nil), "{table}")
	assertEqual(d.T, nil, err)
	j.root = j.open(at)
	return j
}

func (j *jointRun) expand(options map[string]any) stage.Place {
	all := map[string]any{"table": "x", "lock_timeout": j.lockTimeout}
	maps.Copy(all, options)
	at, err := j.backend.Expand(j.to, all, 0)
	assertEqual(j.T, nil, err)
	at.Spool = j.Path("spool")
	return at
}

func (j *jointRun) open(at stage.Place) *features.Sink {
	sink, err := features.Open(j.T.Context(), j.backend, at, true)
	assertEqual(j.T, nil, err)
	j.T.Cleanup(func() { _ = sink.Close() })
	return sink
}

func (j *jointRun) member(name string, options map[string]any) *features.Sink {
	at, err := j.backend.TableSets.Member(j.expand(options), "{table}", stage.SourceTable{Name: name, PrimaryKey: []string{"id"}, NotNull: []string{"ref", "absent"}})
	assertEqual(j.T, nil, err)
	sink := j.open(at)
	assertEqual(j.T, nil, sink.Table.CheckSchema(j.T.Context(), jointSchema))
	return sink
}

// add stages words as the rows of a table.
func (j *jointRun) add(name, mode, words string) *jointRun {
	j.loads = append(j.loads, j.stageRows(j.member(name, map[string]any{"mode": mode}), words))
	return j
}

func (j *jointRun) stageRows(sink *features.Sink, words string) features.TableLoad {
	ctx := j.T.Context()
	w, err := sink.Stager.Open(ctx, runstate.Artifact{Run: j.run, Attempt: 1, Checkpoint: 1}, jointSchema)
	assertEqual(j.T, nil, err)
	assertEqual(j.T, nil, stage.Write(ctx, w, staging{schema: jointSchema}.batch(words)))
	h, err := w.Prepare(ctx)
	assertEqual(j.T, nil, err)
	return features.TableLoad{Table: sink.Sink, Handles: []runstate.Handle{h}}
}

func (j *jointRun) addFamily(id string) *jointRun {
	return j.add("child", "replace", id+" "+id).add("log", "append", "1 1").add("parent", "replace", id+" 0")
}

func (j *jointRun) load() error   { return j.root.JointLoader.LoadAll(j.T.Context(), j.loads) }
func (j *jointRun) commit() error { return j.root.JointLoader.CommitAll(j.T.Context(), j.loads) }

// loadAndLose leaves the run as one that died after its decision.
func (j *jointRun) loadAndLose() *jointRun {
	assertEqual(j.T, nil, j.load())
	assertEqual(j.T, nil, j.root.Sweep(j.T.Context(), j.run, nil))
	return j
}

func assertError(t *testing.T, err, kind error, texts ...string) {
	t.Helper()
	if !errors.Is(err, kind) || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(err.Error(), text) }) {
		t.Fatalf("got %v, want %q with %q", err, kind, texts)
	}
}

func TestJointReplay(t *testing.T) {
	t.Parallel()
	t.Run("LostSpool", func(t *testing.T) {
		j := newDatabase(t, sqlite, family).jointRun(time.Now()).addFamily("1").loadAndLose()
		child := j.loads[0]
		assertEqual(t, nil, child.Table.Abort(t.Context(), child.Handles[0]))
		assertError(t, j.commit(), stage.ErrRestage, "table child")
		evidence, err := child.Table.Inspect(t.Context(), child.Handles[0])
		assertEqual(t, true, err == nil && evidence.NeverPublished)
		j.loads[0].Handles = nil // as after an operator has declared it lost
		assertError(t, j.commit(), stage.ErrRejected, `of "child"`, cascadeRefusal)
		j.assert(familyRows, "9|9|0")
	})
	t.Run("NewerReplace", func(t *testing.T) {
		d := newDatabase(t, sqlite, family)
		older := d.jointRun(time.Now().Add(-time.Minute)).addFamily("1").loadAndLose()
		newer := d.jointRun(time.Now()).addFamily("2")
		assertEqual(t, nil, errors.Join(newer.load(), newer.commit()))
		assertError(t, older.load(), stage.ErrSuperseded, string(newer.run))
		assertEqual(t, nil, older.commit())
		d.assert(familyRows, "2|2|2")
	})
	t.Run("NewerReplaceOfChild", func(t *testing.T) {
		d := newDatabase(t, sqlite, family)
		older := d.jointRun(time.Now().Add(-time.Minute)).addFamily("1").loadAndLose()
		d.exits(0, d.job("child", "", "id,ref\n2,9\n", "--mode=replace")...)
		assertError(t, older.commit(), stage.ErrRejected, `of "child"`)
		d.assert(familyRows, "9|2|0")
	})
}

func TestJointRejectedRow(t *testing.T) {
	jointRejectedRow(newDatabase(t, sqlite, family), "FOREIGN KEY constraint failed")
}

func jointRejectedRow(d *database, violation string) {
	t := d.T
	j := d.jointRun(time.Now()).add("child", "replace", "1 1  2 7").add("parent", "replace", "1 0").add("log", "append", "1 1")
	bad, _ := errors.AsType[*format.DataError](j.load())
	assertError(t, bad, bad, "table child, row 2", violation)
	assertError(t, j.commit(), stage.ErrRejected, "table child")
	j.assert(familyRows, "9|9|0")
}

const staff = "CREATE TABLE staff (id int PRIMARY KEY, ref int, FOREIGN KEY (ref) REFERENCES staff (id)); INSERT INTO staff VALUES (7, NULL), (8, 7)"

func TestJointSelfReference(t *testing.T) { jointSelfReference(newDatabase(t, sqlite, staff)) }

func jointSelfReference(d *database) {
	t := d.T
	j := d.jointRun(time.Now()).add("staff", "replace", "1 2  2 4  3 1  4 4")
	assertEqual(t, nil, errors.Join(j.load(), j.commit()))
	d.assert("SELECT id, ref FROM staff ORDER BY id", "1|2\n2|4\n3|1\n4|4")
	bad, _ := errors.AsType[*format.DataError](d.jointRun(time.Now()).add("staff", "append", "5 6  6 1  7 99").load())
	assertError(t, bad, bad, "table staff, row 3")
}

func TestJointOrder(t *testing.T) {
	d := newDatabase(t, sqlite, family+`; CREATE TABLE a (id int PRIMARY KEY, ref int REFERENCES b);
		CREATE TABLE b (id int PRIMARY KEY, ref int REFERENCES a)`)
	jointOrder(d, `of "child"`, `of "b"`, `of "a"`) // SQLite's catalog has no names for foreign keys
}

func TestJointRefusesTwoNamesForOneTable(t *testing.T) {
	j := newDatabase(t, sqlite, family).jointRun(time.Now())
	tables := []stage.Sink{j.member("log", nil).Sink, j.member("LOG", nil).Sink}
	_, err := j.root.JointLoader.Order(t.Context(), tables)
	assertError(t, err, stage.ErrRefused, "are one table")

	assertError(t, j.add("log", "append", "1 1").add("LOG", "append", "2 2").load(), stage.ErrRefused, "are one table")
}

// jointOrder needs the family, and the tables a and b, which refer to each other. The texts are those
// by which messages name the foreign keys.
func jointOrder(d *database, toParent, toA, toB string) {
	t := d.T
	d.sql("INSERT INTO a VALUES (1, NULL); INSERT INTO b VALUES (1, 1)")
	j := d.jointRun(time.Now())
	order := func(members string) ([]int, error) {
		var tables []stage.Sink
		for member := range strings.FieldsSeq(members) {
			name, mode, _ := strings.Cut(member, ":")
			tables = append(tables, j.member(name, map[string]any{"mode": mode}).Sink)
		}
		return j.root.JointLoader.Order(t.Context(), tables)
	}
	for _, members := range []string{"child:upsert parent:upsert", "child:replace parent:append", "child:replace parent:replace"} {
		got, err := order(members)
		assertEqual(t, "[1 0] <nil>", fmt.Sprint(got, err))
	}
	for members, texts := range map[string][]string{
		"a:append b:append":           {toA, toB, "cycle"},
		"child:upsert parent:append":  {toParent, "upsert both tables or neither"},
		"child:replace parent:upsert": {toParent, "upsert both tables or neither"},
		"child:append parent:replace": {toParent, cascadeRefusal},
		"parent:replace a:replace":    {toParent, toA, "replace that table too"},
	} {
		_, err := order(members)
		assertError(t, err, stage.ErrRefused, texts...)
	}
}
