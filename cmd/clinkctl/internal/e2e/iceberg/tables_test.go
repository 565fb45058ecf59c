//go:build integration && !slim

package iceberg

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// shop is a job that exports a SQLite database to a new namespace.
type shop struct {
	*fixture
	namespace string
}

func newShop(t *testing.T, kind string) shop {
	f := newFixture(t, kind)
	f.ExecShop(`create table orders(id integer primary key not null, note text); insert into orders values (1, 'a');
		create table "a.b c"(id int); insert into "a.b c" values (7); create table empty(id int)`)
	return shop{f, strings.TrimPrefix(f.name, "shop.")}
}

func (s shop) run(code int, flags ...string) harness.Result {
	s.T.Helper()
	return s.call(code, slices.Concat([]string{"run", "--to", s.to, "--table", s.namespace + ".{table}"}, s.ShopFlags(), s.flags, flags)...)
}

// holds checks the IDs in every table of the namespace.
func (s shop) holds(want string) {
	s.T.Helper()
	s.expect(fmt.Sprintf(`*[f'{n[-1]}={sorted(catalog.load_table(n).scan().to_arrow()["id"].to_pylist())}' for n in sorted(catalog.list_tables(%q))]`, s.namespace), want)
}

func TestManyTablesReplaced(t *testing.T) {
	t.Parallel()
	eachCatalog(t, func(t *testing.T, kind string) {
		t.Parallel()
		s := newShop(t, kind)
		var logins atomic.Int64
		s.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if strings.HasSuffix(r.URL.Path, "/config") {
				logins.Add(1)
			}
			next.ServeHTTP(w, r)
		})))
		s.run(0, "--mode", "replace", "--key", "1")
		s.holds("a_x2Eb_x20c=[7] empty=[] orders=[1]")
		if logins.Load() > 1 {
			t.Errorf("the run connected to the catalog %d times", logins.Load())
		}
		s.name = s.namespace + ".orders"
		s.expect("t.schema().identifier_field_ids, [f.required for f in t.schema().fields]", "[1] [True, False]")

		s.ExecShop(`insert into orders values (2, null); delete from "a.b c"; create table new(id int); insert into new values (9)`)
		s.run(0, "--mode", "replace", "--key", "2")
		s.ExecShop(`delete from orders where id = 1`)
		s.LoseState()
		s.run(0, "--mode", "replace", "--key", "2")
		s.holds("a_x2Eb_x20c=[] empty=[] new=[9] orders=[1, 2]")

		s.run(0, "--mode", "replace", "--key", "2", "--overwrite")
		s.holds("a_x2Eb_x20c=[] empty=[] new=[9] orders=[2]")
		s.call(0, "verify", s.StateOf(s.RunDirs()[0]).Begun.Job)
	})
}

func TestManyTablesDropped(t *testing.T) {
	t.Parallel()
	s := newShop(t, "rest")
	s.run(0, "--key", "1")
	s.run(0, "--key", "2")
	s.holds("a_x2Eb_x20c=[7, 7] empty=[] orders=[1, 1]")

	s.python(fmt.Sprintf(`catalog.drop_table("%s.orders")`, s.namespace))
	s.LoseState()
	s.run(4, "--key", "2").Says("orders", "--overwrite")
	s.run(0, "--key", "2", "--overwrite")
	s.holds("a_x2Eb_x20c=[7, 7] empty=[] orders=[1]")

	s.python(fmt.Sprintf("for n in catalog.list_tables(%[1]q): catalog.drop_table(n)\ncatalog.drop_namespace(%[1]q)", s.namespace))
	s.LoseState()
	s.run(4, "--key", "1").Says("--overwrite")
	s.run(4, "--key", "3").Says("key 1: a destination has lost the exported rows. Run the job with that key for")
	s.holds("a_x2Eb_x20c=[7] empty=[] orders=[1]")
}

func TestManyTablesRolledBack(t *testing.T) {
	t.Parallel()
	s := newShop(t, "sqlite")
	s.run(0, "--key", "1")
	s.run(0, "--key", "2")
	s.name = s.namespace + ".orders"
	s.python(rollBack)
	s.run(4, "--key", "2").Says("stays committed", "orders was rolled back", "--overwrite")
	s.holds("a_x2Eb_x20c=[7, 7] empty=[] orders=[1]")
	s.run(0, "--key", "2", "--overwrite")
	s.holds("a_x2Eb_x20c=[7, 7] empty=[] orders=[1, 1]")
}

func TestManyTablesByCursor(t *testing.T) {
	t.Parallel()
	s := newShop(t, "sqlite")
	flags := []string{"--incremental=cursor", "--cursor=id", "--lag=0s"}
	s.run(0, flags...)
	s.ExecShop(`insert into orders values (2, 'b')`)
	s.LoseState()
	s.run(0, flags...)
	s.holds("a_x2Eb_x20c=[7] empty=[] orders=[1, 2]")
}

func TestManyTablesLoseNotNull(t *testing.T) {
	t.Parallel()
	s := newShop(t, "sqlite")
	s.ExecShop(`alter table orders add v text not null default 'x'`)
	s.run(0, "--mode=replace", "--key=1")
	s.ExecShop(`alter table orders drop v; alter table orders add v text`)
	s.run(64, "--mode=replace", "--key=2", "--on-schema-change=fail").Says("ALTER COLUMN `v` DROP NOT NULL", "--on-schema-change evolve")
	s.run(0, "--mode=replace", "--key=2")
	s.name = s.namespace + ".orders"
	s.expect(`[f.required for f in t.schema().fields], t.scan().to_arrow()["v"].to_pylist()`, "[True, False, False] [None]")
}
