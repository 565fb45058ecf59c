package life_test

import (
	"bytes"
	"fmt"
	"os"
	"strings"
)

// unattended runs a command that must succeed at once.
func (l *life) unattended(args ...string) result {
	r := l.call(args...)
	if r.Code != 0 {
		l.t.Fatalf("a false alarm: exit %d", r.Code)
	}
	return r
}

// namesake runs another job with the same name and key, but with its own source, columns and destination.
func (l *life) namesake(j *job, n int) {
	if f := l.pick(j, n); l.Keyed && f != nil {
		l.export(j, f)
		l.must(os.WriteFile(l.path("users.csv"), []byte("name\n"+j.name()+f.name+"\n"), 0o600))
		l.succeed(j, f, "run", "--name", j.name(), "--from", l.path("users.csv"), "--to", l.path("users/"), "--format", "ndjson", "--key", f.name)
	}
}

// rollBack replaces a file with one source, another, and the first again, all without a key.
func (l *life) rollBack(*job, int) {
	dir := l.path("rollback%d", l.commands)
	for _, name := range []string{"a", "b"} {
		l.must(os.WriteFile(dir+name+".csv", []byte("name\n"+name+"\n"), 0o600))
	}
	for _, name := range []string{"a", "b", "a"} {
		l.unattended("run", "--from", dir+name+".csv", "--to", dir+"/current.csv", "--replace", "ours")
		if text, err := os.ReadFile(dir + "/current.csv"); string(text) != "name\n"+name+"\n" {
			l.t.Fatalf("the file has %q (%v), want %s", text, err, name)
		}
	}
}

// interruptedCorrection replaces a new file after its run has begun, and before that has published anything.
func (l *life) interruptedCorrection(j *job, _ int) {
	if !l.Keyed {
		l.export(j, nil)
	}
	f := l.addFile(j, false)
	l.execute("clinkctl-mortal", []string{"LIFE_KILL_AT=" + `"event":"attempt"`}, append(l.runArguments(j, f), "--events", "-")...)
	l.rewrite(f)
	l.export(j, l.addFile(j, false))
	l.export(j, f)
}

// unfinishedFile commits a key while its file is still empty.
func (l *life) unfinishedFile(j *job, _ int) {
	if !l.Keyed || !l.sinks[0].deletes() {
		return
	}
	f := l.addFile(j, false)
	text, err := os.ReadFile(l.sourcePath(f))
	l.must(err)
	l.must(os.Truncate(l.sourcePath(f), int64(bytes.IndexByte(text, '\n')+1))) // only the header has arrived
	l.succeed(j, f, l.runArguments(j, f)...)
	l.rewrite(f)
	l.succeed(j, f, l.runArguments(j, f)...)
	if !l.alarmed(j) {
		l.t.Fatal("the health check passes although a key lacks its rows")
	}
	l.overwrite(j, f)
}

// lostKey restores all sinks to before a key. The next key must notice, and offer a command that loads it.
func (l *life) lostKey(j *job, _ int) {
	if !l.Keyed {
		return
	}
	l.export(j, l.addFile(j, false))
	l.backUp(j, 0)
	lost := l.addFile(j, false)
	l.export(j, lost)
	l.restore(j, 2)
	r := l.unattended(l.runArguments(j, l.addFile(j, false))...)
	_, advice, _ := strings.Cut(r.text, fmt.Sprintf("key %s: a destination has lost the exported rows.", lost.name))
	if advice == "" || !l.alarmed(j) {
		l.t.Fatalf("the run or the health check overlooks the loss of key %s", lost.name)
	}
	l.unattended(words(offered.FindStringSubmatch(advice)[2])...)
	l.exported(j, lost)
}
