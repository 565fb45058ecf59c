package local_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// loadedJob is a job with a loader, and a model of the loader's warehouse.
type loadedJob struct {
	*harness.Workspace
	random *rand.Rand
	flags  []string // of run
	scope  string   // of load

	next      int                 // the last value of a row
	want      map[string][]string // the rows that the warehouse should have, by key
	warehouse map[string][]string // the rows that it has, by run
	loaded    map[string]bool     // the runs that it has recorded
	finished  map[string]bool     // the runs whose command has exited 0
}

// TestLoaderLife exports, overwrites, forgets and loads at random, with commands that fail before and after
// their transaction. A warehouse that follows the manual must end with each key's last rows, once.
func TestLoaderLife(t *testing.T) {
	kinds := map[string]struct {
		flags  []string
		export func(*loadedJob)
	}{
		"keyed":       {[]string{"--to", "out"}, (*loadedJob).exportKey},
		"dated":       {[]string{"--to", "out/dt={key}"}, (*loadedJob).exportKey},
		"atomic":      {[]string{"--to", "out/dt={key}", "--layout", "dir"}, (*loadedJob).exportKey},
		"checkpoints": {[]string{"--to", "out", "--checkpoint-rows", "1"}, (*loadedJob).exportCheckpoints},
		"keyless":     {[]string{"--to", "out", "--overwrite"}, (*loadedJob).exportAll},
		"swapped":     {[]string{"--to", "out", "--layout", "dir", "--overwrite"}, (*loadedJob).exportAll},
		"single file": {[]string{"--to", "out.csv", "--defaults", "2"}, (*loadedJob).exportAll},
		"incremental": {[]string{"--to", "out", "--incremental", "files"}, (*loadedJob).exportNewFile},
	}

	for name, kind := range kinds {
		for seed := range uint64(2) {
			t.Run(fmt.Sprint(name, " ", seed), func(t *testing.T) {
				t.Parallel()
				j := &loadedJob{Workspace: harness.NewWorkspace(t), random: rand.New(rand.NewPCG(seed, uint64(len(name)))),
					want: map[string][]string{}, warehouse: map[string][]string{}, loaded: map[string]bool{}, finished: map[string]bool{}}
				j.flags = append([]string{"run", "--name", "job", "--quiet", "--to", j.Path(kind.flags[1])}, kind.flags[2:]...)
				j.scope = j.Path(strings.Split(kind.flags[1], "/")[0])

				kind.export(j)
				j.load(0)
				for range 24 {
					switch j.random.IntN(7) {
					case 0:
						j.load(0)
					case 1:
						j.load(1 + j.random.IntN(2))
					case 2:
						j.Run("forget", "job", "--keep-last", "1", "--yes").Exits(0, "")
					default:
						kind.export(j)
					}
				}

				j.LoseState()
				j.load(0)
				got := slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(j.warehouse))...)))
				want := slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(j.want))...)))
				if !slices.Equal(got, want) {
					t.Errorf("the warehouse has %v, want %v", got, want)
				}
			})
		}
	}
}

// write gives a source file two new rows, which the warehouse should have in place of its earlier ones.
func (j *loadedJob) write(name string) {
	j.next += 2
	j.want[name] = []string{strconv.Itoa(j.next - 1), strconv.Itoa(j.next)}
	j.WriteFile("in-"+name+".csv", "id\n"+strings.Join(j.want[name], "\n")+"\n")
}

func (j *loadedJob) run(source string, flags ...string) {
	j.T.Helper()
	j.Run(slices.Concat(j.flags, []string{"--from", j.Path("in-" + source + ".csv")}, flags)...).Exits(0, "")
}

func (j *loadedJob) exportKey() { j.exportKeyWith() }

func (j *loadedJob) exportCheckpoints() { j.exportKeyWith("--commit", "checkpoint") }

// exportKeyWith exports a new key with some flags, or overwrites an earlier one.
func (j *loadedJob) exportKeyWith(flags ...string) {
	key := strconv.Itoa(j.random.IntN(3))
	if j.want[key] != nil {
		flags = []string{"--overwrite"}
	}
	j.write(key)
	j.run("{key}", append(flags, "--key", key)...)
}

func (j *loadedJob) exportAll() {
	j.write("all")
	j.run("all")
}

func (j *loadedJob) exportNewFile() {
	j.write(strconv.Itoa(j.next))
	if j.random.IntN(3) == 0 {
		j.run("*", "--overwrite")
	} else {
		j.run("*")
	}
}

// load runs the loader, whose command fails at its call number failAt unless that is 0.
func (j *loadedJob) load(failAt int) {
	j.T.Helper()
	j.WriteFile("calls", "")
	const script = `cat; echo >>"$1"; test "$(wc -l <"$1")" -ne "$2"`
	result := j.Run("load", j.scope, "--loader", "w", "--quiet", "--", "sh", "-c", script, "sh", j.Path("calls"), strconv.Itoa(failAt))
	handed := result.Handovers()
	if fails := failAt > 0 && len(handed) >= failAt; (result.Code != 0) != fails {
		j.T.Fatalf("exit %d after %d calls: %s", result.Code, len(handed), result.Err)
	}

	for i, h := range handed {
		if j.finished[h.Run] {
			j.T.Errorf("run %s was handed over after it had been loaded", h.Run)
		}
		j.finished[h.Run] = i+1 != failAt

		failsBeforeCommit := i+1 == failAt && j.random.IntN(2) == 0
		if !failsBeforeCommit && !j.loaded[h.Run] {
			j.apply(h)
		}
	}
}

// apply is the warehouse's transaction.
func (j *loadedJob) apply(h harness.Handover) {
	j.T.Helper()
	for _, run := range h.Replaces {
		if _, wasHanded := j.finished[run]; !wasHanded {
			j.T.Errorf("run %s replaces %s, which the loader never got", h.Run, run)
		}
		delete(j.warehouse, run)
	}

	for _, file := range h.Files {
		text, err := os.ReadFile(file)
		if err != nil {
			j.T.Fatal(err)
		}
		j.warehouse[h.Run] = append(j.warehouse[h.Run], strings.Fields(string(text))[1:]...)
	}
	if len(j.warehouse[h.Run]) != h.Rows {
		j.T.Errorf("run %s has the rows %v, but claims %d", h.Run, j.warehouse[h.Run], h.Rows)
	}
	j.loaded[h.Run] = true
}

// TestReplacesIsTransitive checks that an export lists the runs that were replaced before its predecessor.
func TestReplacesIsTransitive(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	var handed []string
	for round := range 6 {
		w.Run("run", "--from", w.Path("orders.csv"), "--to", w.Path("out"), "--overwrite").Exits(0, "")
		if round == 2 || round == 3 {
			continue
		}

		got := w.Run("load", w.Path("out"), "--loader", "w", "--quiet", "--", "cat").Exits(0, "").Handovers()
		if len(got) != 1 || !slices.Equal(got[0].Replaces, handed) {
			t.Fatalf("round %d: got %+v, want one export that replaces %v", round, got, handed)
		}
		handed = append(handed, got[0].Run)
	}
}
