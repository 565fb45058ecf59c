package history

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

var update = flag.Bool("update", false, "regenerate the table in docs/operations/recovery.md")

// cell is the expected action, and what the manual adds to it.
type cell struct {
	want   Action
	remark string
}

var (
	anyKind   = []Kind{Table, Directory, Receiver}
	overwrite = cell{Refuse, "use `--overwrite`"}
	moveBack  = cell{Refuse, "move the position back"}
)

// situations has every state that a ledger reports, apart from Present.
var situations = []struct {
	happened           string
	kinds              []Kind
	states             []State
	keyed, incremental cell
}{
	{"Someone has taken or deleted the exported files and their manifest", anyKind, []State{Consumed},
		cell{Warn, "exit 4 if `.clinkctl/` is gone too"}, cell{Proceed, ""}},
	{"The job's only destination, a table or topic, was restored with its metadata. Or it has lost both rows and metadata, as with a recreated topic or Iceberg table, or Redis `FLUSHALL`", []Kind{Table}, []State{Unrecorded},
		cell{Reload, "warns if the state shows that the key was committed"}, cell{Reload, "continues from the restored position, or from the beginning if none is left"}},
	{"The job's only destination, a directory, was restored", []Kind{Directory}, []State{Unrecorded},
		cell{Warn, "a consumer may have taken the files, so only `--overwrite` exports the key again. If the state is lost too, the key is simply exported"}, cell{Reload, "continues from the restored position"}},
	{"The commit records of an [SFTP](../connectors/sftp.md#delivering-to-a-partner) destination were restored", []Kind{Receiver}, []State{Unrecorded},
		cell{Warn, "nothing is delivered again"}, cell{Refuse, "choose the position to continue from, because the receiver may have the later files"}},
	{"A table that the job appends to has lost its metadata, but still has rows", []Kind{Table}, []State{UnrecordedWithRows},
		cell{Refuse, "restore the metadata, or use `--overwrite`"}, cell{}},
	{"One of the job's several destinations was restored", anyKind, []State{Restored, Recreated},
		cell{Refuse, "`--overwrite` reloads that destination, and adds no duplicates to the others"}, cell{Refuse, "move the position back, which **duplicates rows in the others** unless they are upserted or restored too"}},
	{"A table was dropped, and its metadata is left", []Kind{Table}, []State{Dropped},
		cell{Refuse, "run each lost key with `--overwrite`. One key is enough if it reloads the whole table"}, cell{Refuse, "move the position to the beginning"}},
	{"In a job of many tables, one table has lost both rows and metadata, as a recreated Iceberg table has", []Kind{Table}, []State{Replaced},
		overwrite, moveBack},
	{"In a job of many tables, one table's directory was deleted or replaced", []Kind{Directory, Receiver}, []State{Replaced},
		cell{Warn, "`--overwrite` exports the key again"}, moveBack},
	{"Someone else has [changed a mirror](../guides/mirror.md#changes-at-the-mirror), or a table lost its earlier rows while a run was unfinished", []Kind{Table}, []State{Altered},
		cell{}, moveBack},
	{"An Iceberg table was rolled back, or its catalog was restored", []Kind{Table}, []State{RolledBack},
		cell{Warn, "`--overwrite` loads the key again"}, cell{Refuse, "move the position to the last surviving run"}},
	{"An Iceberg table was rolled back to the middle of an export that has several commits", []Kind{Table}, []State{RolledBackInPart},
		cell{Refuse, "delete the key's remaining rows, and use `--again 1`"}, cell{Refuse, "move the position to the last surviving run"}},
}

// describe checks a cell against Decide, and returns its text for the manual.
func describe(t *testing.T, mode Mode, kinds []Kind, states []State, c cell) string {
	t.Helper()
	if mode == Incremental && states[0] == UnrecordedWithRows { // only a repeated key looks for the rows
		return "Exit 64; choose where to start. With `mode: append`, starts from the beginning, which **duplicates the rows that are left**"
	}
	if mode == Keyed && states[0] == Altered { // only a position has the evidence
		return "[Needs `verify --source`](../limits.md)"
	}
	var action Action
	for _, kind := range kinds {
		for _, state := range states {
			action = Decide(mode, kind, state)
			if action != c.want {
				t.Errorf("mode %d, kind %d, %q: got action %d, want %d", mode, kind, state, action, c.want)
			}
		}
	}
	text := [...]string{Proceed: "Continues", Warn: "Exit 0 and a warning", Reload: "Exports the lost rows again", Refuse: "Exit 4"}[action]
	if action == Warn && states[0] != Consumed { // the key counts, but with a finding
		text = "Exit 4"
	}
	if c.remark != "" {
		text += "; " + c.remark
	}
	return text
}

func TestDecideIsTheManual(t *testing.T) {
	const page, header = "../../../docs/operations/recovery.md", "| What happened | Repeating a key | An incremental job |\n"
	table := header + "|---|---|---|\n"
	covered := map[State]bool{Displaced: true} // see TestDecideWithoutTheKey
	for _, s := range situations {
		table += fmt.Sprintf("| %s | %s | %s |\n", s.happened, describe(t, Keyed, s.kinds, s.states, s.keyed), describe(t, Incremental, s.kinds, s.states, s.incremental))
		for _, state := range s.states {
			covered[state] = true
		}
	}
	for state := Present + 1; state <= RolledBackInPart; state++ {
		if !covered[state] {
			t.Errorf("no row has the state %q", state)
		}
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), header)
	_, after, _ := strings.Cut(rest, "\n\n")
	switch want := before + table + "\n" + after; {
	case !found:
		t.Errorf("%s has no table with the header %s", page, header)
	case *update:
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case string(text) != want:
		t.Errorf("%s is out of date; run go test ./pipeline/records/history -update", page)
	}
}

func TestPresentProceeds(t *testing.T) {
	for _, mode := range []Mode{Plain, Keyed, Incremental, EarlierKey} {
		for _, kind := range anyKind {
			if got := Decide(mode, kind, Present); got != Proceed {
				t.Errorf("mode %d, kind %d: got action %d", mode, kind, got)
			}
		}
	}
}

func TestPlainExportIsRepeatedUnlessDelivered(t *testing.T) {
	for kind, want := range map[Kind]Action{Table: Reload, Directory: Reload, Receiver: Warn} {
		if got := Decide(Plain, kind, Unrecorded); got != want {
			t.Errorf("kind %d: got action %d, want %d", kind, got, want)
		}
	}
}

func TestStrictestLossDecides(t *testing.T) {
	losses := Losses{
		{Sink: plan.Sink{To: "rolled back"}, State: RolledBack},
		{Sink: plan.Sink{To: "dropped"}, State: Dropped},
		{Sink: plan.Sink{To: "restored"}, State: Restored},
	}
	for mode, want := range map[Mode]string{Keyed: "dropped", Incremental: "rolled back"} {
		if action, cause := losses.Decide(mode); action != Refuse || cause.Sink.To != want {
			t.Errorf("mode %d: got action %d because of %s, want a refusal because of %s", mode, action, cause, want)
		}
	}
}

func TestDecideWithoutTheKey(t *testing.T) {
	for _, c := range []struct {
		kind             Kind
		state            State
		keyless, nextKey Action
	}{
		{Directory, Consumed, Warn, Proceed},
		{Receiver, Unrecorded, Warn, Proceed},
		{Table, Unrecorded, Reload, Warn},
		{Table, Displaced, Reload, Proceed},
		{Table, Dropped, Reload, Warn},
		{Table, RolledBack, Warn, Proceed},
	} {
		keyless, nextKey := Decide(Plain, c.kind, c.state), Decide(EarlierKey, c.kind, c.state)
		if keyless != c.keyless || nextKey != c.nextKey {
			t.Errorf("kind %d, %q: got actions %d and %d, want %d and %d", c.kind, c.state, keyless, nextKey, c.keyless, c.nextKey)
		}
	}
}
