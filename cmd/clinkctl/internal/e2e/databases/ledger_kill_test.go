package databases

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

func TestSQLiteLedgerKills(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	killLedger(db, &ledgerFiles{database: db})
}

// ledgerCopy is a destination of the ledger, seen without clinkctl.
type ledgerCopy interface {
	// flags returns the destination of the export with the given key.
	flags(key string) []string
	// interrupted checks what is visible after a kill.
	interrupted()
	// committed checks what is visible after exit 0, and returns it.
	committed() totals
}

// killLedger kills keyed exports of all tables while money moves between them, and then finishes each.
func killLedger(db *database, to ledgerCopy) {
	t := db.T
	l := startLedger(db)
	random := rand.New(rand.NewPCG(*seed, 2))
	killed := 0
	decided := 0
	records := 5
	for round := 0; killed < *kills; round++ {
		if round > 20**kills {
			t.Fatal("the exports finish before they can be killed")
		}
		key, before := "k"+strconv.Itoa(round), l.commits.Load()
		args := append([]string{"run", "--name", "ledger", "--from", db.url, "--from-tables", "*", "--key", key,
			"--subtasks", strconv.Itoa(1 + random.IntN(3))}, to.flags(key)...)
		journal := func() string { return l.journalOf(key) }
		// Every other kill follows the decision, which leaves too little time to be hit by chance.
		last, delay := 1+random.IntN(records), time.Duration(random.IntN(3000))*time.Microsecond
		p := db.Start("clinkctl", args...)
		eventually(t, func() bool {
			text := journal()
			return p.Exited() || strings.Contains(text, `"decided"`) || killed%2 == 0 && strings.Count(text, "\n") >= last
		})
		time.Sleep(delay)
		_ = p.Cmd.Process.Kill() // it may have finished
		if r := db.Wait(p); r.Code > 0 {
			t.Fatalf("seed %d: exit %d: %s", *seed, r.Code, r.Err)
		} else if r.Code == -1 {
			killed, decided = killed+1, decided+strings.Count(journal(), `"decided"`)
		}
		to.interrupted()
		after := l.commits.Load()
		eventually(t, func() bool { return l.commits.Load() > after+1 })

		l.finish(args, (round+1)%3)
		if got := to.committed(); !got.balanced() || got["fees"].rows < before {
			t.Fatalf("seed %d: key %s, begun after %d transfers, has %+v", *seed, key, before, got)
		}
		records = max(records, strings.Count(journal(), `"prepared"`))
	}
	t.Logf("seed %d: %d kills, %d after the decision, %d concurrent transfers", *seed, killed, decided, l.commits.Load())
}

// journalOf returns a journal of a key, or "".
func (l *ledger) journalOf(key string) string {
	runs, _ := os.ReadDir(l.Path("state/ledger")) // it may not exist yet
	for _, run := range slices.Backward(runs) {
		text, _ := os.ReadFile(l.Path("state/ledger/" + run.Name() + "/journal"))
		if strings.Contains(string(text), `"key":"`+key+`"`) {
			return string(text)
		}
	}
	return ""
}

var declareLost = regexp.MustCompile(`next: clinkctl (resolve \w+ --all --as lost --reason)`)

// finish brings a killed export to exit 0: by repeating it, with resume first, or without its state.
func (l *ledger) finish(args []string, how int) {
	switch how {
	case 1:
		// A run that had not read everything is aborted, which is exit 1.
		if r := l.Call(production.Wiring(), "resume", "ledger"); r.Code != 0 {
			r.Says("nothing was published")
		}
	case 2:
		check(l.T, os.RemoveAll(l.Path("state")))
		// The rows for a database were staged in the state, and their snapshot cannot be read again.
		r := l.Call(production.Wiring(), args...)
		if lost := declareLost.FindStringSubmatch(r.Err); lost != nil && slices.Contains(args, "--table") {
			l.T.Log("the rows of a committed run were lost with the state")
			l.call(0, append(strings.Fields(lost[1]), "lost state")...)
			l.call(4, args...).Says("use --again 1")
			args = append(args, "--again", "1")
		} else if r.Code != 0 {
			l.T.Fatalf("seed %d: exit %d without the state: %s", *seed, r.Code, r.Err)
		}
	}
	l.call(0, args...)
}
