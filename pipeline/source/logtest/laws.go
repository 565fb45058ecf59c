package logtest

import (
	"encoding/json"
	"net/url"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

var logLaws = []law{
	{"TheFirstWindowCopiesEveryTable", firstWindow},
	{"AWindowHasTheChangesSinceItsPosition", changesSince},
	{"PositionsAndSequencesGiveTheSourcesOrder", sourceOrder},
	{"AWindowCanBeReadAgain", readAgain},
	{"AStepEndsBetweenTransactions", steps},
	{"ANewTableIsCopiedAtTheWindowsEnd", newTable},
	{"ARequestedCopyFollowsATruncate", requestedCopy},
	{"ATableDivergesIfTheLogLacksItsChange", divergedTable},
	{"CompareGivesTheChangesAndThenACopy", compareWindow},
	{"ADryRunOnlyChecks", dryRun},
	{"OneProcessReadsAtATime", oneProcess},
	{"HoldsFindsAPresentValue", holds},
}

var subscriptionLaws = []law{
	{"AcknowledgeKeepsTheLaterChanges", acknowledge},
	{"UndoRemovesOnlyWhatItsLogHasCreated", undo},
	{"DropRemovesTheSubscription", drop},
	{"ProtectLeavesAHealthySubscriptionAlone", protect},
}

func row(id int, v string) Row { return Row{"id": strconv.Itoa(id), "v": v} }

func withID(id int) Row { return Row{"id": strconv.Itoa(id)} }

func firstWindow(f *fixture) {
	f.Insert("a", withID(2))
	w := f.read(f.request(nil))
	f.expect(w, "a", "copy 1 a", "copy 2")
	f.expect(w, "b", "copy 1 b")
	f.expectChanged(w, "a", "b")
	if !json.Valid(w.Position) || w.Text == "" || w.More {
		f.Fatalf("got the window %+v", w.Window)
	}
	address, err := url.Parse(f.URL)
	f.check(err)
	if password, _ := address.User.Password(); password != "" && strings.Contains(string(w.Position)+w.Text, password) {
		f.Fatalf("the position has the password: %s", w.Position)
	}
}

func changesSince(f *fixture) {
	from := f.start()
	f.Insert("a", row(2, "x"))
	f.Update("a", withID(2), Row{"v": "y"})
	f.Update("a", withID(1), withID(3))
	f.Delete("a", withID(2))
	w := f.read(f.request(from))
	f.expect(w, "a", "insert 2 x", "update_before 2 x", "update_after 2 y", "update_before 1 a", "update_after 3 a", "delete 2 y")
	f.expect(w, "b")
	f.expectChanged(w, "a")

	f.restart()
	f.Truncate("b")
	f.Insert("b", row(1, "new"))
	w = f.read(f.request(w.Position))
	f.expect(w, "a")
	f.expect(w, "b", "truncate", "insert 1 new")

	f.restart()
	w = f.read(f.request(w.Position))
	f.expect(w, "b")
	f.expectChanged(w)
}

func sourceOrder(f *fixture) {
	first := f.read(f.request(nil))
	f.restart()
	f.Transaction(func() {
		f.Insert("b", row(2, "first"))
		f.Insert("a", row(2, "second"))
	})
	f.Insert("b", row(3, "third"))
	w := f.read(f.request(first.Position))
	f.expect(w, "a", "insert 2 second")
	f.expect(w, "b", "insert 2 first", "insert 3 third")
	copied := first.rows["a"][0]
	one := w.rows["b"][0]
	two := w.rows["a"][0]
	three := w.rows["b"][1]
	positionsIncrease := copied.position < one.position && one.position == two.position && two.position < three.position
	if !positionsIncrease || one.sequence != 1 || two.sequence != 2 || three.sequence != 1 {
		f.Fatalf("the rows are numbered %v, %v, %v and %v", copied, one, two, three)
	}
}

func readAgain(f *fixture) {
	from := f.start()
	f.Insert("a", row(2, "x"))
	f.expect(f.read(f.request(from)), "a", "insert 2 x")
	f.restart()
	f.Insert("a", row(3, "y"))
	f.expect(f.read(f.request(from)), "a", "insert 2 x", "insert 3 y")
}

func steps(f *fixture) {
	r := f.request(f.start())
	r.StepBytes = 1
	for id := 2; id <= 4; id++ {
		f.Transaction(func() {
			f.Insert("a", row(id, "x"))
			f.Insert("b", row(id, "x"))
		})
	}
	for id := 2; id <= 4; id++ {
		w := f.read(r)
		want := "insert " + strconv.Itoa(id) + " x"
		f.expect(w, "a", want)
		f.expect(w, "b", want)
		if id < 4 && !w.More {
			f.Fatalf("the step with row %d says that there is no more", id)
		}
		r.From = w.Position
	}
	w := f.read(r)
	f.expectChanged(w)
	if w.More {
		f.Fatal("a window without changes says that there is more")
	}
}

func newTable(f *fixture) {
	r := f.request(f.start())
	r.StepBytes = 1 // which a window with a copy ignores
	f.Create("c", "id int32 key", "v string")
	for id := 2; id <= 3; id++ {
		f.Insert("a", row(id, "x"))
		f.Insert("c", row(id, "x"))
	}
	w := f.read(r)
	f.expect(w, "a", "insert 2 x", "insert 3 x")
	f.expect(w, "c", "copy 2 x", "copy 3 x")
	f.expectChanged(w, "a", "c")

	f.restart()
	f.Delete("c", withID(2))
	f.expect(f.read(f.request(w.Position)), "c", "delete 2 x")
}

func requestedCopy(f *fixture) {
	r := f.request(f.start())
	r.Copy = map[string]bool{f.refs["a"]: true}
	f.Insert("a", row(2, "x"))
	f.Insert("b", row(2, "x"))
	w := f.read(r)
	f.expect(w, "a", "truncate", "copy 1 a", "copy 2 x")
	f.expect(w, "b", "insert 2 x")
}

func divergedTable(f *fixture) {
	r := f.request(f.start())
	f.ReplaceColumn("a", "v")
	f.Insert("b", row(2, "x"))
	if d := f.diverged(r); d.Log != "" || len(d.Tables) != 1 || d.Tables[f.refs["a"]] == "" {
		f.Fatalf("got %+v, want a reason for a alone", *d)
	}
	r.Copy = map[string]bool{f.refs["a"]: true}
	w := f.read(r)
	f.expect(w, "a", "truncate", "copy 1")
	f.expect(w, "b", "insert 2 x")
}

func compareWindow(f *fixture) {
	from := f.start()
	f.Insert("a", row(2, "x"))
	r := f.request(from)
	r.Compare = true
	w := f.read(r)
	f.expect(w, "a", "insert 2 x", "copy 1 a", "copy 2 x")
	f.expect(w, "b", "copy 1 b")

	f.restart()
	f.expect(f.read(f.request(from)), "a", "insert 2 x")
	f.restart()
	f.Truncate("b")
	if d := f.diverged(r); d.Tables[f.refs["b"]] == "" {
		f.Fatalf("got %+v, want a reason for the truncated table", *d)
	}
}

func dryRun(f *fixture) {
	r := f.request(nil)
	r.DryRun = true
	_, err := f.try(f.log, r)
	f.wantError(err, changes.ErrDryRun)
	if _, ok := f.log.(changes.Subscription); ok {
		f.expectSubscribed(nil, false)
	}

	r.From = f.start()
	f.Insert("a", row(2, "x"))
	_, err = f.try(f.log, r)
	f.wantError(err, changes.ErrDryRun)
	f.expect(f.read(f.request(r.From)), "a", "insert 2 x")
}

func oneProcess(f *fixture) {
	r := f.request(f.read(f.request(nil)).Position)
	other := f.newLog()
	_, err := f.try(other, r)
	f.wantError(err, stage.ErrBusy)
	f.check(f.log.Close())
	_, err = f.try(other, r)
	f.check(err)
}

func holds(f *fixture) {
	batch, err := f.log.Next(f.plan, f.request(nil))
	f.check(err)
	defer source.Close(batch)
	listing, err := batch.List(f.ctx)
	f.check(err)
	expect := func(table tablename.Name, value string, want bool) {
		f.Helper()
		got, err := f.log.Holds(f.ctx, table, "v", value)
		f.check(err)
		if got != want {
			f.Fatalf("Holds(%v, %q) is %v", table, value, got)
		}
	}
	a := listing.Tables[0].Name
	expect(a, "a", true)
	expect(a, "b", false)
	f.Delete("a", withID(1))
	expect(a, "a", false)
}

func purgedLog(f *fixture) {
	r := f.request(f.start())
	f.Insert("a", row(2, "x"))
	f.Purge()
	if d := f.diverged(r); d.Log == "" || !d.Discarded || len(d.Tables) > 0 {
		f.Fatalf("got %+v, want a discarded log", *d)
	}
	r.Restart = true
	r.Copy = map[string]bool{f.refs["a"]: true, f.refs["b"]: true}
	w := f.read(r)
	f.expect(w, "a", "truncate", "copy 1 a", "copy 2 x")

	f.restart()
	f.Insert("a", row(3, "y"))
	f.expect(f.read(f.request(w.Position)), "a", "insert 3 y")
}

func (f *fixture) subscription() changes.Subscription { return f.log.(changes.Subscription) }

// expectSubscribed checks whether the server stores anything for the job.
func (f *fixture) expectSubscribed(from json.RawMessage, want bool) {
	f.Helper()
	status, err := f.log.Status(f.ctx, f.request(from))
	f.check(err)
	if exists := status != nil && !status.Lost; exists != want {
		f.Fatalf("the status is %v, want a subscription: %v", status, want)
	}
}

func acknowledge(f *fixture) {
	from := f.start()
	f.Insert("a", row(2, "x"))
	w := f.read(f.request(from))
	f.Insert("a", row(3, "y"))
	for range 2 {
		f.check(f.subscription().Acknowledge(f.ctx, w.Position))
	}
	f.restart()
	f.expect(f.read(f.request(w.Position)), "a", "insert 3 y")

	// The server may have discarded the earlier changes, but must not pass over them.
	f.restart()
	if old, err := f.try(f.log, f.request(from)); err == nil {
		f.expect(old, "a", "insert 2 x", "insert 3 y")
	} else if d := f.diverged(f.request(from)); d.Log == "" {
		f.Fatalf("got %+v, want a reason for the whole log", *d)
	}
}

func undo(f *fixture) {
	f.read(f.request(nil))
	if f.subscription().Created() == "" {
		f.Fatal("the first window has created nothing")
	}
	f.check(f.subscription().Undo(f.ctx))
	f.expectSubscribed(nil, false)

	f.restart()
	from := f.start()
	f.read(f.request(from))
	if created := f.subscription().Created(); created != "" {
		f.Fatalf("a later process has created %s", created)
	}
	f.check(f.subscription().Undo(f.ctx))
	f.expectSubscribed(from, true)
}

func drop(f *fixture) {
	r := f.request(f.start())
	for _, dryRun := range []bool{true, false} {
		r.DryRun = dryRun
		dropped, err := f.subscription().Drop(f.ctx, r)
		f.check(err)
		if len(dropped) == 0 {
			f.Fatalf("Drop names nothing, with DryRun %v", dryRun)
		}
		f.expectSubscribed(r.From, dryRun)
	}
	dropped, err := f.subscription().Drop(f.ctx, r)
	f.check(err)
	if d := f.diverged(r); d.Log == "" || len(dropped) > 0 {
		f.Fatalf("got %+v, and a second Drop names %q", *d, dropped)
	}
}

func protect(f *fixture) {
	f.check(f.subscription().Protect(f.ctx, f.plan, f.request(nil)))
	f.expectSubscribed(nil, false)
	r := f.request(f.start())
	f.check(f.subscription().Protect(f.ctx, f.plan, r))
	f.Insert("a", row(2, "x"))
	f.expect(f.read(r), "a", "insert 2 x")
}
