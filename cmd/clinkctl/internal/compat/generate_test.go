//go:build linux && generate_fixtures && !slim

package compat

import (
	"maps"
	"os"
	"strings"
	"testing"
	"time"
)

// recorder builds a fixture, and reports whether its kills hit the intended moment.
type recorder func(*workspace) bool

// recorders returns the fixtures of the release that is being recorded.
func recorders() map[string]recorder {
	all := map[string]recorder{}
	for _, f := range append(fixtures, halfForgotten) {
		all[f.name] = f.generate
	}
	if *recording == first {
		for name, format := range undetected {
			all[name] = func(w *workspace) bool {
				w.write("in/year=2026/a.csv", "Cities,\n,\nn,city\n1,Oslo\n")
				w.ok(undetectedArgs(format, 1, "state"))
				return true
			}
		}
	}
	if offers(second) {
		maps.Copy(all, historyRecorders())
		maps.Copy(all, icebergRecorders())
	}
	if offers(third) {
		maps.Copy(all, tablesRecorders())
		maps.Copy(all, positionRecorders())
		all["parquet-half-published"] = recordLargePages
	}
	if offers(fourth) {
		maps.Copy(all, deliveryRecorders())
		maps.Copy(all, sourceRecorders())
		maps.Copy(all, icebergUpsertRecorders())
	}
	if offers(fifth) {
		maps.Copy(all, bookmarkRecorders())
		all["findings"] = recordFindings
		all["encrypted-half-published"] = recordEncrypted
	}
	if offers(sixth) {
		maps.Copy(all, packedRecorders())
	}
	if offers(seventh) {
		maps.Copy(all, checksRecorders())
		maps.Copy(all, loaderRecorders())
		maps.Copy(all, defaultsRecorders())
	}
	return all
}

// TestGenerate records the fixtures that are missing. Run it through scripts/compat-fixtures.
func TestGenerate(t *testing.T) {
	if *recording == "" {
		t.Fatal("-record is required")
	}
	for name, record := range recorders() {
		if _, err := os.Stat(snapshotPath(*recording, name)); err == nil {
			continue
		}
		t.Run(name, func(t *testing.T) {
			w := newWorkspace(t, name)
			for range 200 { // the kill races with the process
				w.reset()
				if record(w) {
					w.save(name)
					return
				}
			}
			t.Fatal("no kill left the run in the required phase")
		})
	}
}

func (f fixture) generate(w *workspace) bool {
	w.write("in.csv", input)
	w.write("orders.yaml", f.job())
	if f.phase == undecided {
		return w.killWhen(f.runArgs(), func() bool { return w.journaled("prepared") == 2 })
	}
	if f.phase == halfPublished {
		return w.killWhen(f.runArgs(), w.partlyVisible)
	}
	w.ok(f.runArgs())
	return f != halfForgotten || w.killWhen(forgetArgs, w.partlyVisible)
}

// journaled counts the records of a type in all journals.
func (w *workspace) journaled(record string) (n int) {
	for _, text := range w.contents("state/") {
		n += strings.Count(text, `"`+record+`":{`)
	}
	return n
}

func (w *workspace) partlyVisible() bool {
	n := len(w.glob("out/sub*"))
	for _, key := range w.store.Keys(bucket) {
		if strings.HasPrefix(key, "out/sub") {
			n++
		}
	}
	return n > 0 && n < checkpoints
}

// killWhen kills a command as soon as a condition holds, and reports whether it still does.
func (w *workspace) killWhen(args string, reached func() bool) bool {
	cmd := w.command(args)
	check(w.t, cmd.Start())
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	for len(done) == 0 && !reached() {
		time.Sleep(50 * time.Microsecond)
	}
	_ = cmd.Process.Kill() // it may have exited
	err := <-done
	if cmd.ProcessState.ExitCode() > 0 {
		w.t.Fatalf("clinkctl %s: %v", args, err)
	}
	time.Sleep(100 * time.Millisecond) // requests that were already sent still take effect
	return reached()
}
