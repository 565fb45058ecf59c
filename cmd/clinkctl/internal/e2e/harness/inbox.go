package harness

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// InboxStore is a directory on any store, which a test reaches without the backend.
type InboxStore struct {
	URL   string
	Flags []string // that reach it as a source
	Write func(name, text string)
	Files func() map[string][]byte // by name below URL
}

const errorPage = "<html>502</html>\n"

// inboxRun delivers files to a store, and knows what must become of them.
type inboxRun struct {
	*Workspace
	store           InboxStore
	rows, good, bad []string
}

func (in *inboxRun) arguments(command string, flags ...string) []string {
	at := in.store.URL
	return slices.Concat([]string{command, at + "/in/*.csv", in.Path("loaded") + "/", "--incremental", "files",
		"--archive-to", at + "/done/", "--failed-to", at + "/failed/"}, in.store.Flags, flags)
}

func (in *inboxRun) deliver(name string) {
	row := fmt.Sprintf("%d,%s", len(in.rows)+1, strings.Repeat("x", 1+len(in.rows)%3))
	in.rows = append(in.rows, row)
	in.good = append(in.good, Header+row+"\n")
	in.store.Write("in/"+name, Header+row+"\n")
}

func (in *inboxRun) deliverBad(name, text string) {
	in.bad = append(in.bad, text)
	in.store.Write("in/"+name, text)
}

// check requires each row once, and each file once in its directory.
func (in *inboxRun) check() {
	in.T.Helper()
	found := map[string][]string{}
	for name, text := range in.store.Files() {
		if dir, _, _ := strings.Cut(name, "/"); strings.HasSuffix(name, ".csv") {
			found[dir] = append(found[dir], string(text))
		}
	}

	outputs, _ := filepath.Glob(in.Path("loaded/sub*.csv"))
	for _, name := range outputs {
		text, err := os.ReadFile(name)
		if err != nil {
			in.T.Fatal(err)
		}
		found["rows"] = append(found["rows"], strings.Fields(strings.TrimPrefix(string(text), Header))...)
	}

	for what, want := range map[string][]string{"in": nil, "done": in.good, "failed": in.bad, "rows": in.rows} {
		if got := slices.Sorted(slices.Values(found[what])); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			in.T.Fatalf("%s: got %q, want %q", what, got, want)
		}
	}
}

// RunInbox takes an inbox through a bad file, a new delivery under an earlier name and a repeated one.
// run carries out a command.
func (w *Workspace) RunInbox(s InboxStore, run func(args ...string) Result) {
	w.T.Helper()
	in := &inboxRun{Workspace: w, store: s}
	in.deliver("a.csv")
	in.deliver("b +%20é.csv")
	run(in.arguments("doctor")...).Exits(0, "")
	run(in.arguments("export")...).Exits(0, "")
	in.check()

	in.deliver("a.csv")
	run(in.arguments("export")...).Exits(0, "")
	in.check()
	run(in.arguments("verify", "--source")...).Exits(0, "")

	w.LoseState()
	s.Write("in/a.csv", in.good[2])
	in.deliverBad("c.csv", errorPage)
	in.deliver("d.csv")
	run(in.arguments("export")...).Exits(4, "")

	// A copy that is not older than an equal file is taken for that of an interrupted move.
	copies := 0
	for name, text := range s.Files() {
		if strings.HasPrefix(name, "done/a.") && string(text) == in.good[2] {
			copies++
		}
		if strings.Contains(name, "probe") {
			w.T.Errorf("doctor has left %s", name)
		}
	}
	if copies == 2 {
		in.good = append(in.good, in.good[2])
	}
	in.check()

	if text := string(s.Files()["failed/c.csv.error.txt"]); !strings.Contains(text, "HTML") {
		w.T.Errorf("the error's file has %q", text)
	}
}

// KillInbox kills runs at random times while files arrive, and sometimes loses their state.
func (w *Workspace) KillInbox(s InboxStore) {
	w.T.Helper()
	in := &inboxRun{Workspace: w, store: s}
	timed := func() time.Duration {
		began := time.Now()
		if r := w.Wait(w.Start("clinkctl", in.arguments("export")...)); r.Code != 0 && r.Code != 4 {
			w.T.Fatalf("exit %d: %s", r.Code, r.Err)
		}
		return time.Since(began)
	}

	rounds, kills := 6, 0
	if *Long {
		rounds = 60
	}

	deliver := func(round int) {
		in.deliver("daily.csv")
		in.deliver(fmt.Sprint(round, ".csv"))
		in.deliverBad(fmt.Sprint(round, "-bad.csv"), fmt.Sprintf("%s%d,x,too many\n", Header, round)+strings.Repeat("1,x\n", 3))
	}

	var took time.Duration // of an undisturbed run, which grows with the job's history
	random := rand.New(rand.NewPCG(1, 160))
	for round := range rounds {
		if round%10 == 0 {
			deliver(rounds + round)
			took = timed()
		}

		deliver(round)
		for range 2 {
			p := w.Start("clinkctl", in.arguments("export")...)
			time.Sleep(time.Duration((0.3 + 0.8*random.Float64()) * float64(took)))
			_ = p.Cmd.Process.Kill() // it may have ended
			if w.Wait(p).Code == -1 {
				kills++
			}
			if random.IntN(3) == 0 {
				w.LoseState()
			}
		}

		timed()
		in.check()
	}
	w.T.Logf("%d of %d runs were killed", kills, 2*rounds)
}
