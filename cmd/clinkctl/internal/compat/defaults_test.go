//go:build linux

package compat

// The release ran these jobs without defaults: 2, so with other defaults than they have now.

import (
	"regexp"
	"strings"
	"testing"
)

// The filter makes these jobs parse their rows, so source.keep_spelling changes their digest.
const (
	respelledJob  = "source: {path: in.csv}\nwhere: id > 0\nsinks: [{to: out/}]\ncheckpoint: {rows: 2}\n"
	respelledArgs = "run --from in.csv --where id>0 --to out/"
	oldSpelling   = " --set source.keep_spelling=false"
)

// dottedArgs wrote a directory whose name has an extension.
const dottedArgs = "run --from in.csv --to s3://" + bucket + "/out/{key}.tsv --key k"

// suggested returns the arguments of the command that a message offers for a purpose.
func (w *workspace) suggested(message, purpose string) string {
	w.t.Helper()
	m := regexp.MustCompile(purpose + ".*`clinkctl (.*)`").FindStringSubmatch(message)
	if m == nil {
		w.t.Fatalf("no command %s:\n%s", purpose, message)
	}
	return m[1]
}

// The release appended the IDs 1, 2 and 3 in three runs without a key. Its --overwrite replaced only the last.
func TestAppendedExports(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		for purpose, low := range map[string]int{"to replace only the latest": 1, "to replace, ": 3} {
			t.Run(purpose, func(t *testing.T) {
				w := restore(t, release, "appended")
				w.ok("run orders.yaml")

				w.write("in.csv", ids(3, 4))
				w.run(64, "run orders.yaml")
				_, refusal := w.run(64, "run orders.yaml --overwrite")
				w.requireIDs(1, 3)

				w.ok(w.suggested(refusal, purpose))
				w.requireIDs(low, 4)
			})
		}
	})
}

func TestRespelledKey(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		for _, name := range []string{"respelled-committed", "respelled-half-visible"} {
			t.Run(name, func(t *testing.T) {
				w := restore(t, release, name)
				before := w.visible()

				if _, refusal := w.run(64, keyedArgs); !strings.Contains(refusal, "keep_spelling") {
					t.Errorf("the refusal does not name the setting:\n%s", refusal)
				}
				w.ok(keyedArgs + oldSpelling)
				w.requireIDs(1, 8)
				w.requireKept(before)
			})
		}
	})
}

func TestRespelledInterruptedRuns(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		for name, args := range map[string]string{"respelled-undecided": keyedArgs, "respelled-files": "run orders.yaml"} {
			ways := map[string]string{"resume": "resume", "retry": args, "retry with the old spelling": args + oldSpelling}
			finishing(t, release, name, ways, func(w *workspace, finish string) {
				w.ok(finish)
				w.ok(finish)
				w.requireIDs(1, 8)
				w.ok("status --check")
			})
		}
	})
}

func TestRespelledExportWithoutKey(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		w := restore(t, release, "respelled-keyless")
		w.run(64, respelledArgs)
		w.ok(respelledArgs + oldSpelling)
		w.requireIDs(1, 8)
	})
}

func TestKeyInDirectoryNamedLikeFile(t *testing.T) {
	eachRelease(t, seventh, func(t *testing.T, release string) {
		w := restore(t, release, "s3-dotted-directory")
		before := w.visible()

		w.ok(dottedArgs + " --state new-state")
		w.requireKept(before)
		if after := w.visible(); len(after) != len(before) {
			t.Errorf("the key was exported again: %d files, before %d", len(after), len(before))
		}
	})
}
