//go:build linux

package compat

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// notesPerFile gives pages that are large enough for the Zstandard encoder of package page.
const notesPerFile = 600

// notes returns a CSV file with distinct values that repeat most of their text.
func notes() string {
	var text strings.Builder
	text.WriteString("id,note\n")
	for id := range checkpoints * notesPerFile {
		fmt.Fprintf(&text, "%d,%d parcels of order %d have left the warehouse for the customer\n", id, id%7, id)
	}
	return text.String()
}

// loseStagedParquet restores a half-published export of notes, and deletes its staged files.
func loseStagedParquet(t *testing.T, release string) *workspace {
	w := restore(t, release, "parquet-half-published")
	w.remove("out/.clinkctl/*/sub*")
	return w
}

// requireNotes checks the export of notes, with the given state and with the commit record alone.
func (w *workspace) requireNotes(state string) {
	w.t.Helper()
	w.ok("verify orders.yaml --source --state " + state)
	w.ok("verify orders.yaml --source --state absent")

	w.ok("run --from out/*.parquet --to rows.csv --name read-back")
	if w.read("rows.csv") != notes() {
		w.t.Error("the exported rows differ from the source")
	}
}

// changeLastNotes edits the source in the last checkpoint, and keeps its size.
func (w *workspace) changeLastNotes() {
	order := fmt.Sprintf(" of order %d ", (checkpoints-1)*notesPerFile+1)
	w.write("in.csv", strings.Replace(notes(), order, strings.ToUpper(order), 1))
}

func TestParquetIsRebuiltWithOtherBytes(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := loseStagedParquet(t, release)
		published := w.visible()
		w.ok("resume --rebuild")
		w.requireKept(published)
		w.requireNotes("state")

		w.changeLastNotes()
		stdout, stderr := w.run(4, "verify orders.yaml --source")
		if !strings.Contains(stdout+stderr, "the rows differ from the source") {
			t.Errorf("verify does not report the changed row:\n%s%s", stdout, stderr)
		}

		w.ok("forget orders.yaml --key k --yes --state absent")
		for name := range w.visible() {
			t.Errorf("%s remains after forget", name)
		}
	})
}

// A process that has only the commit record finds files that differ from those in that record.
func TestRebuiltParquetIsRecognizedWithoutState(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := loseStagedParquet(t, release)
		w.ok("resume --rebuild")
		w.remove("out/_manifest-*")
		w.remove("out/.clinkctl/done-*")

		w.ok(retryWithLostState)
		w.requireNotes("new-state")
	})
}

var nextCommand = regexp.MustCompile(`(?m)^next: clinkctl (.*)$`)

func TestParquetOfChangedSourceIsNotRebuilt(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := loseStagedParquet(t, release)
		w.changeLastNotes()

		_, stderr := w.run(4, "resume --rebuild")
		next := nextCommand.FindStringSubmatch(stderr)
		if next == nil || !strings.Contains(stderr, "cannot rebuild from the source") {
			t.Fatalf("the failure has no cause or command:\n%s", stderr)
		}

		// A shell would remove the quotes around the reason.
		w.ok(strings.ReplaceAll(next[1], "'", ""))
		isLast := func(name string) bool { return strings.HasSuffix(name, fmt.Sprintf("-%06d.parquet", checkpoints)) }
		if slices.ContainsFunc(w.glob("out/sub*"), isLast) {
			t.Error("the changed rows were published")
		}

		w.write("in.csv", notes())
		w.ok("run orders.yaml --key k --overwrite")
		w.requireNotes("state")
	})
}
