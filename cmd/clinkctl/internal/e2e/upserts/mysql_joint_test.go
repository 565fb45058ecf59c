//go:build integration

package upserts

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	mysqlsink "github.com/clinkctl/clinkctl/stage/mysql"
)

// jointRun drives a MySQL root and its members as the coordinator does. All tables have the columns id and ref.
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

// restrict makes the commands use a user that has only these privileges on the database.
func (d *database) restrict(privileges string) {
	d.sql(fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s'; GRANT %s ON %[1]s.* TO %[1]s", d.schema, password, privileges))
	d.to = strings.Replace(d.url(d.proxy.Addr), "clink:", d.schema+":", 1)
}

func newJointDatabase(t *testing.T, setUp string) *database {
	d := newDatabase(t, mysql, setUp)
	d.restrict("SELECT, INSERT, UPDATE, DELETE, CREATE")
	return d
}

func (d *database) jointRun(began time.Time) *jointRun {
	j := &jointRun{database: d, backend: mysqlsink.Backend(rand.Reader), lockTimeout: "30s"}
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

func TestMySQLJointCommitSurvivesLostConnection(t *testing.T) {
	t.Parallel()
	for name, action := range map[string]tcpproxy.Action{"Request": tcpproxy.DropRequest, "Reply": tcpproxy.DropReply} {
		t.Run(name, func(t *testing.T) {
			j := newJointDatabase(t, family).jointRun(time.Now()).addFamily("1")
			assertEqual(t, nil, j.load())
			j.assert(familyRows, "9|9|0")
			fired := j.proxy.Once(action, func(request []byte) bool { return strings.Contains(string(request), "COMMIT") })
			assertEqual(t, nil, errors.Join(j.commit(), j.commit()))
			assertEqual(t, true, fired())
			j.assert(familyRows, "1|1|1")
			removed, known, err := features.Of(j.loads[0].Table).Replacer.Removed(t.Context(), j.run)
			assertEqual(t, "1 true <nil>", fmt.Sprint(removed, known, err))
		})
	}
}

func TestMySQLJointTransactionOutlastsIdleLimit(t *testing.T) {
	d := newJointDatabase(t, family)
	j, waiter := d.jointRun(time.Now()), d.jointRun(time.Now())
	j.lockTimeout, waiter.lockTimeout = "4s", "3s" // the first is idle for longer than half of its own
	assertEqual(t, nil, j.addFamily("1").load())
	assertEqual(t, nil, os.RemoveAll(j.Path("spool"))) // so that a replay would fail
	assertError(t, waiter.addFamily("2").load(), stage.ErrBusy, "lock_timeout")
	assertEqual(t, nil, j.commit())
	j.assert(familyRows, "1|1|1")
}

func TestMySQLJointReplay(t *testing.T) {
	t.Parallel()
	t.Run("TwoProcesses", func(t *testing.T) {
		j := newJointDatabase(t, family).jointRun(time.Now()).addFamily("1").loadAndLose()
		other := j.jointRun(time.Now())
		other.loads = j.loads
		var both errgroup.Group
		both.Go(j.commit)
		both.Go(other.commit)
		assertEqual(t, nil, both.Wait())
		j.assert(familyRows, "1|1|1")
	})
	t.Run("LostSpool", func(t *testing.T) {
		j := newJointDatabase(t, family).jointRun(time.Now()).addFamily("1").loadAndLose()
		child := j.loads[0]
		assertEqual(t, nil, child.Table.Abort(t.Context(), child.Handles[0]))
		assertError(t, j.commit(), stage.ErrRestage, "table child")
		evidence, err := child.Table.Inspect(t.Context(), child.Handles[0])
		assertEqual(t, true, err == nil && evidence.NeverPublished)
		j.loads[0].Handles = nil // as after an operator has declared it lost
		assertError(t, j.commit(), stage.ErrRejected, "to_parent", cascadeRefusal)
		j.assert(familyRows, "9|9|0")
	})
	t.Run("NewerReplace", func(t *testing.T) {
		d := newJointDatabase(t, family)
		older := d.jointRun(time.Now().Add(-time.Minute)).addFamily("1").loadAndLose()
		newer := d.jointRun(time.Now()).addFamily("2")
		assertEqual(t, nil, errors.Join(newer.load(), newer.commit()))
		assertError(t, older.load(), stage.ErrSuperseded, string(newer.run))
		assertEqual(t, nil, older.commit())
		d.assert(familyRows, "2|2|2")
	})
	t.Run("NewerReplaceOfChild", func(t *testing.T) {
		d := newJointDatabase(t, family)
		older := d.jointRun(time.Now().Add(-time.Minute)).addFamily("1").loadAndLose()
		d.exits(0, d.job("child", "", "id,ref\n2,9\n", "--mode=replace")...)
		assertError(t, older.commit(), stage.ErrRejected, "to_parent")
		d.assert(familyRows, "9|2|0")
	})
}

func TestMySQLJointRejectedRow(t *testing.T) {
	j := newJointDatabase(t, family).jointRun(time.Now()).add("child", "replace", "1 1  2 7").add("parent", "replace", "1 0").add("log", "append", "1 1")
	bad, _ := errors.AsType[*format.DataError](j.load())
	assertError(t, bad, bad, "table child, row 2", "to_parent")
	assertError(t, j.commit(), stage.ErrRejected, "table child")
	j.assert(familyRows, "9|9|0")
}

func TestMySQLJointSelfReference(t *testing.T) {
	d := newJointDatabase(t, "CREATE TABLE staff (id int PRIMARY KEY, ref int, FOREIGN KEY (ref) REFERENCES staff (id)); INSERT INTO staff VALUES (7, NULL), (8, 7)")
	j := d.jointRun(time.Now()).add("staff", "replace", "1 2  2 4  3 1  4 4")
	assertEqual(t, nil, errors.Join(j.load(), j.commit()))
	d.assert("SELECT group_concat(id, ref ORDER BY id) FROM staff", "12,24,31,44")
	bad, _ := errors.AsType[*format.DataError](d.jointRun(time.Now()).add("staff", "append", "5 6  6 1  7 99").load())
	assertError(t, bad, bad, "table staff, row 3")
}

func TestMySQLJointOrder(t *testing.T) {
	d := newJointDatabase(t, family+`; CREATE TABLE a (id int PRIMARY KEY, ref int);
		CREATE TABLE b (id int PRIMARY KEY, ref int, CONSTRAINT to_a FOREIGN KEY (ref) REFERENCES a (id));
		ALTER TABLE a ADD CONSTRAINT to_b FOREIGN KEY (ref) REFERENCES b (id);
		INSERT INTO a VALUES (1, NULL); INSERT INTO b VALUES (1, 1)`)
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
		"a:append b:append":           {"to_a", "to_b", "cycle"},
		"child:upsert parent:append":  {"to_parent", "upsert both tables or neither"},
		"child:replace parent:upsert": {"to_parent", "upsert both tables or neither"},
		"child:append parent:replace": {"to_parent", cascadeRefusal},
		"parent:replace a:replace":    {"to_parent", "to_a", "replace that table too"},
	} {
		_, err := order(members)
		assertError(t, err, stage.ErrRefused, texts...)
	}
}

func TestMySQLJointSharesConnections(t *testing.T) {
	d := newJointDatabase(t, "DO 0")
	d.sql("ALTER USER " + d.schema + " WITH MAX_USER_CONNECTIONS 7")
	var connections atomic.Int64
	d.proxy.Intercept(func(request []byte) tcpproxy.Action {
		connections.Add(int64(strings.Count(string(request), "SET sql_mode")))
		return tcpproxy.Forward
	})
	j := d.jointRun(time.Now())
	modes := []string{"append", "replace", "upsert"}
	j.loads = make([]features.TableLoad, 60)
	var opening errgroup.Group
	opening.SetLimit(8)
	for i := range j.loads {
		opening.Go(func() error {
			j.loads[i] = j.stageRows(j.member(fmt.Sprint("T.", i), map[string]any{"mode": modes[i%3], "create_table": true}), "1 2")
			return nil
		})
	}
	assertEqual(t, nil, errors.Join(opening.Wait(), j.load(), j.commit()))
	if n := connections.Load(); n > 10 {
		t.Errorf("%d connections were opened", n)
	}
	d.assert("SELECT * FROM `T.57` UNION ALL SELECT * FROM `T.58` UNION ALL SELECT * FROM `T.59`", "1|2\n1|2")
	d.assert(`SELECT group_concat(column_key, is_nullable ORDER BY ordinal_position) FROM information_schema.columns
		WHERE table_schema = database() AND table_name IN ('T.0', 'T.1', 'T.2') GROUP BY table_name ORDER BY table_name`, "YES,YES\nPRINO,NO\nPRINO,NO")
}
