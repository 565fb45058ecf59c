package upserts

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
)

var seed = flag.Uint64("seed", 1, "seed for the changelogs and kill points")

func randomChangelogs(f *fixture, random *rand.Rand) {
	for round, batch := range []int{1000, 7, 30, 64} {
		name := fmt.Sprint("r", round)
		f.changelog(name, random, 100)
		f.run(0, name, f.batchRows(batch), fmt.Sprint("--subtasks=", round+1), "--source-split-bytes=1024", fmt.Sprint("--checkpoint-rows=", 20+random.IntN(50)))
		f.assertModel()
	}
	f.loseState()
	f.run(0, "r0").Prints("already exported")
}

func counts(f *fixture, _ *rand.Rand) {
	a, b := key{"eu", 1}, key{"eu", 2}
	text := f.record("", a, "1") + f.record("", b, "2") + f.record("update_before", a, "1") + f.record("update_after", a, "3") + f.record("delete", b, "")
	f.WriteFile("a.ndjson", text)
	f.run(0, "a", "--sample-rows=2", "--verbose").Prints("5 rows read: 1 upsert, 1 delete, 3 rows netted away", "guarantee: effectively_once")
	f.run(0, "a", "--again=1", "--commit=checkpoint", "--checkpoint-rows=2", "--json").Prints(`"upserts": 3`, `"deletes": 1`, `"netted": 1`)
	f.run(0, "a", "--again=2", "--columns=region:string,id:int64,name:string")
	f.assertModel()
	f.WriteFile("a.ndjson", f.record("delete", a, ""))
	f.run(0, "a", "--again=3")
}

// unexportedColumn checks that a delete clears a column that the export lacks, and an update does not.
func unexportedColumn(f *fixture, _ *rand.Rand) {
	a, b, c := key{"eu", 1}, key{"eu", 2}, key{"eu", 3}
	f.WriteFile("a.ndjson", f.record("", a, "1")+f.record("", b, "2")+f.record("", c, "3"))
	f.run(0, "a")
	f.WriteFile("b.ndjson", f.record("update_before", a, "")+f.record("update_before", b, "")+f.record("delete", c, "")+f.record("insert", c, "")+
		f.record("update_after", a, "")+f.record("update_after", b, ""))
	f.run(0, "b", f.batchRows(4))
	if f.backend != "redis" { // which replaces the whole value
		f.model[a], f.model[b] = "1", "2"
	}
	if f.backend == "redis" || f.backend == "cassandra" {
		f.run(64, "a", "--version-column=name").Says("cannot compare versions")
	}
}

func badRows(f *fixture, _ *rand.Rand) {
	const nullKey, unknownKind = `{"region":"eu","name":"x"}` + "\n", `{"region":"eu","id":2,"__row_kind":"merge"}` + "\n"
	good := f.record("", key{"eu", 1}, "a")
	f.WriteFile("a.ndjson", good+nullKey)
	f.run(65, "a").Says("a.ndjson:2: column id: is NULL")
	f.WriteFile("a.ndjson", good+good+unknownKind)
	f.run(65, "a").Says(`a.ndjson:3: column __row_kind: "merge" is not a row kind`)
	if rows := f.rows(); len(rows) > 0 {
		f.T.Fatalf("aborted runs wrote %v", rows)
	}
	f.WriteFile("a.ndjson", nullKey+good+unknownKind+f.record("", key{"eu", 3}, "b"))
	f.run(0, "a", "--on-bad-row=reject", "--max-rejects=2", "--rejects-to", f.Path("rejects")).Prints("rejected 2 rows")
	files, _ := filepath.Glob(f.Path("rejects/sub*"))
	if text := f.ReadFile("rejects/" + filepath.Base(files[0])); !strings.Contains(text, `"line":1,`) || !strings.Contains(text, `"line":3,`) {
		f.T.Errorf("rejects: %s", text)
	}
}

func deleteMissing(f *fixture, random *rand.Rand) {
	f.changelog("a", random, 50)
	f.run(0, "a")
	f.snapshot("b", 1, 40)
	f.run(0, "b", "--delete-missing", "--skip-checks", f.batchRows(9))
	f.assertModel()
	f.snapshot("c", 31, 50)
	f.run(0, "c", "--delete-missing").Prints("deleted 30 rows")
	f.WriteFile("empty.ndjson", "")
	f.run(65, "empty", "--delete-missing").Says("would empty the table")
}

func doctorAndVerify(f *fixture, random *rand.Rand) {
	f.changelog("a", random, 50)
	job := append(f.jobFile("a"), f.batchRows(20))
	f.exits(0, append([]string{"doctor"}, job...)...)
	f.exits(0, append([]string{"run", "--key=a"}, job...)...)
	f.exits(0, append([]string{"doctor"}, job...)...)
	f.Verify(append(job, "--source")...)
	table := slices.DeleteFunc(slices.Clone(f.flags), func(flag string) bool { return flag == "--create-table" })
	f.Verify(append(table, f.url(f.address), "--source", "--state", f.Path("none"))...).Prints("source rows")
}
