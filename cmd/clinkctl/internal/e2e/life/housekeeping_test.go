package life_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// emptyInbox archives every source file, once it is exported.
func (l *life) emptyInbox(*job, int) {
	l.catchUp()
	for _, f := range l.files {
		l.archive(f)
	}
}

// quietRun runs an incremental job as cron does, which mails any output.
func (l *life) quietRun(j *job, _ int) {
	if l.Keyed {
		return
	}
	r := l.unattended(append(l.runArguments(j, nil), "--quiet")...)
	if noise.ReplaceAllString(r.text, "") != "" || l.alarmed(j) {
		l.t.Fatal("a false alarm: the run prints something, or the health check fails")
	}
}

// manyRuns commits often enough for a position list to supersede others.
func (l *life) manyRuns(j *job, _ int) {
	if l.Keyed {
		return
	}
	for range 65 {
		l.unattended(l.runArguments(j, l.addFile(j, false))...)
	}
}

func (l *life) prune(j *job, _ int) {
	l.countStop(l.call("gc", l.jobFile(j), "--prune", "--keep-journals", "0", "--yes"))
}

// cleanUp ages a directory by more than days, exports once more, and removes the files that are older than days.
// Their rows still count as delivered.
func (l *life) cleanUp(j *job, days int) {
	l.catchUp()
	if l.Keyed { // nobody repeats a key that old
		l.emptyInbox(j, 0)
	}
	d := l.sinks[0].destination.(*directory)
	d.eachFile(func(name string, modified time.Time) error {
		return os.Chtimes(name, time.Time{}, modified.AddDate(0, 0, -days-1))
	})
	if l.table != nil {
		l.insertRows(2)
	} else {
		l.addFile(j, false)
	}
	l.catchUp()
	d.eachFile(func(name string, modified time.Time) error {
		switch {
		case modified.After(time.Now().AddDate(0, 0, -days)):
			return nil
		case filepath.Ext(name) == ".csv":
			return os.Rename(name, d.root+"/taken/"+filepath.Base(name))
		}
		return os.Remove(name)
	})
}

// eachFile visits all files of the destination, including hidden ones.
func (d *directory) eachFile(visit func(name string, modified time.Time) error) {
	d.must(filepath.Walk(d.out(), func(name string, info fs.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		return visit(name, info.ModTime())
	}))
}
