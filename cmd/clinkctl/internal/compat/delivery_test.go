//go:build linux

package compat

// These fixtures hold the part counters and separate commit records that the fourth release began to store.

import (
	"slices"
	"strings"
	"testing"
)

const (
	partsJob    = "source: {path: in.csv}\nsinks: [{to: out/, file_name: 'P_{part:4}.csv', marker: 'P_{part:4}.ok'}]\n"
	plainGPGJob = "source: {path: in.csv}\nsinks: [{to: out/, file_name: 'P_{part}.csv.gpg'}]\n"
	separateJob = "source: {path: in.csv}\nsinks: [{to: out/, metadata_to: records/}]\ncheckpoint: {rows: 2}\n"
)

// The release delivered the key old as part 1, and a receiver took it. The key k has part 2. In
// parts-decided, the release was killed before it had published that.
func TestPartCounters(t *testing.T) {
	eachRelease(t, fourth, func(t *testing.T, release string) {
		ways := map[string]string{"resume": "resume", "lost state": retryWithLostState}
		for _, name := range []string{"parts-committed", "parts-decided"} {
			finishing(t, release, name, ways, func(w *workspace, finish string) {
				w.write("in.csv", ids(5, 6))
				w.run(codeAfterSourceChange(finish), finish)
				w.requireDelivery("P_0002", ids(3, 4))
				w.ok("run orders.yaml --key next --state another-state")
				w.requireDelivery("P_0003", ids(5, 6))
			})
		}
	})
}

// codeAfterSourceChange returns the exit code of a command that finishes a key whose source has changed
// since. Only run reads the source, and reports that.
func codeAfterSourceChange(args string) int {
	if strings.HasPrefix(args, "run ") {
		return 4
	}
	return 0
}

// requireDelivery checks that the destination has only one file and its trigger, and takes them.
func (w *workspace) requireDelivery(name, rows string) {
	w.t.Helper()
	want := []string{"out/" + name + ".csv", "out/" + name + ".ok"}
	if got := w.glob("out/P_*"); !slices.Equal(got, want) {
		w.t.Fatalf("got the files %v, want %v", got, want)
	}
	if got := w.read(want[0]); got != rows {
		w.t.Errorf("%s has %q, want %q", want[0], got, rows)
	}
	w.remove("out/P_*")
}

// The release was killed while it published the key k, whose commit record is in records/.
func TestSeparateRecords(t *testing.T) {
	eachRelease(t, fourth, func(t *testing.T, release string) {
		ways := map[string]string{"resume": "resume", "lost state": retryWithLostState}
		finishing(t, release, "metadata-half-published", ways, func(w *workspace, finish string) {
			w.ok(finish)
			w.requireIDs(1, 8)
			w.ok("verify orders.yaml --source --state absent")
			w.remove("out")
			w.ok(keyedArgs + " --state another-state")
			for file := range w.visible() {
				w.t.Errorf("%s was exported again", file)
			}
		})
	})
}

// The fourth release wrote plain data under a name that promises encryption, which a job must now
// confirm. Its run can be finished without that, and its key and counter continue with it.
func TestPlainDataUnderAnEncryptedName(t *testing.T) {
	t.Parallel()
	const confirmed = " --output-compression none"
	ways := map[string]string{"resume": "resume orders.yaml", "retry": keyedArgs + confirmed, "lost state": retryWithLostState + confirmed}
	finishing(t, fourth, "plain-gpg-decided", ways, func(w *workspace, finish string) {
		w.run(64, keyedArgs)
		w.ok(finish)
		w.ok("verify orders.yaml --state absent")
		w.ok(keyedArgs + confirmed)
		w.ok("run orders.yaml --key next" + confirmed + sameFile())
		if got, want := w.glob("out/P_*"), []string{"out/P_1.csv.gpg", "out/P_2.csv.gpg"}; !slices.Equal(got, want) {
			w.t.Errorf("got the files %v, want %v", got, want)
		}
	})
}
