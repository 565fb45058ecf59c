package life_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// idle is the step that others shrink to.
const idle = "idle"

// event is a kind of step. It does nothing if it does not apply to the life as it stands.
type event = weighted[func(l *life, j *job, n int)]

// weighted is an action and how often it is drawn, from 1 to 6. With 0, only TestStops plays it.
type weighted[F any] struct {
	weight int
	do     F
}

var events = map[string]event{
	"run":            {6, (*life).run},
	"killed run":     {5, (*life).killedRun},
	"backfill":       {1, (*life).backfill},
	"new file":       {5, func(l *life, j *job, _ int) { l.addFile(j, false) }},
	"new column":     {1, (*life).newColumn},
	"absent column":  {1, (*life).absentColumn},
	"wider value":    {1, (*life).widerValue},
	"bad file":       {1, (*life).badFile},
	"corrected file": {2, (*life).correctFile},
	"archived file":  {1, (*life).archiveFile},
	"lost state":     {2, func(l *life, _ *job, _ int) { l.must(os.RemoveAll(l.state())) }},
	"other host":     {2, func(l *life, _ *job, _ int) { l.host = 1 - l.host }},
	"consumer":       {1, func(l *life, _ *job, n int) { l.sinks[n%len(l.sinks)].consume() }},
	"edit":           {3, (*life).edit},
	"backup":         {2, (*life).backUp},
	"restore":        {2, (*life).restore},
	"table loss":     {1, (*life).loseTable},
	"resume":         {1, (*life).resume},
	"abandon":        {1, (*life).abandon},
	"forget":         {1, (*life).forget},
	"inspect":        {2, (*life).inspect},

	"namesake":               {1, (*life).namesake},
	"rollback":               {0, (*life).rollBack},
	"interrupted correction": {1, (*life).interruptedCorrection},
	"unfinished file":        {1, (*life).unfinishedFile},
	"lost key":               {1, (*life).lostKey},

	"emptied inbox": {0, (*life).emptyInbox},
	"quiet run":     {0, (*life).quietRun},
	"many runs":     {0, (*life).manyRuns},
	"prune":         {1, (*life).prune},
	"cleanup":       {0, func(l *life, j *job, _ int) { l.cleanUp(j, 30) }},
	"early cleanup": {0, func(l *life, j *job, _ int) { l.cleanUp(j, 1) }}, // before a run renews its records
	"rotated user":  {1, func(l *life, _ *job, _ int) { l.rotated = !l.rotated }},
}

func stepNames[F any](events map[string]weighted[F]) []string {
	names := []string{idle}
	for round := range 6 { // interleaved, because the generator favours the first elements
		for _, name := range slices.Sorted(maps.Keys(events)) {
			if events[name].weight >= 6-round {
				names = append(names, name)
			}
		}
	}
	return names
}

// pick returns one of the files that a job reads, or nil.
func (l *life) pick(j *job, n int) *file {
	files := slices.DeleteFunc(slices.Clone(l.files), func(f *file) bool { return f.archived || l.Keyed && f.owner != j })
	if len(files) == 0 {
		return nil
	}
	return files[len(files)-1-n%4%len(files)]
}

// runArguments returns the command that exports f, or whatever is new.
func (l *life) runArguments(j *job, f *file) []string {
	if !j.started && j.region == 1 {
		l.happened = append(l.happened, secondJob)
	}
	if !j.started { // a new job is owed every file
		for _, f := range l.files {
			l.unarchive(f)
		}
	}
	j.started = true
	if !l.Keyed {
		return []string{"run", l.jobFile(j)}
	}
	f.exporters[j.name()+" "+l.checkout] = true
	return []string{"run", l.jobFile(j), "--key", f.name}
}

func (l *life) run(j *job, n int) {
	if f := l.pick(j, n); f != nil || !l.Keyed {
		l.export(j, f)
	}
}

// export runs a job until it succeeds, and then expects its rows.
func (l *life) export(j *job, f *file) {
	args := l.runArguments(j, f)
	r := l.succeed(j, f, args...)
	if !l.Keyed {
		for _, f := range l.files {
			l.exported(j, f)
		}
		return
	}
	// A directory that lacks a key's commit record may have been consumed, so the run only warns.
	isLost := strings.Contains(r.text, "incomplete: key "+f.name+": a destination has lost the exported rows")
	mayOverwrite := (l.sinks[0].deletes() || isLost) && strings.Contains(r.text, "--overwrite")
	if r.Code == 0 && mayOverwrite && slices.ContainsFunc(l.sinks, func(s *sink) bool { return s.least[f.rows[1-j.region]] == 0 }) {
		l.overwrite(j, f)
	} else if r.Code == 0 && !f.stale {
		l.exported(j, f)
	}
}

func (l *life) overwrite(j *job, f *file) {
	l.replacing(j, f)
	if l.succeed(j, f, append(l.runArguments(j, f), overwriteFlags(j)...)...).Code == 0 {
		f.stale = false
		l.exported(j, f)
	}
}

func overwriteFlags(j *job) []string {
	return []string{"--overwrite", "--commit", "run", "--owns", j.names[0], "--owns", j.names[len(j.names)/2], "--owns", j.names[max(len(j.names)-2, 0)]}
}

func (l *life) killedRun(j *job, n int) {
	f := l.pick(j, n/10)
	if f == nil && l.Keyed {
		return
	}
	args := l.runArguments(j, f)
	if l.Keyed && f.stale && l.sinks[0].deletes() {
		l.replacing(j, f)
		for _, s := range l.sinks {
			s.replacing = true
		}
		args = append(args, overwriteFlags(j)...)
	}
	l.kill(n, args...)
}

// backfill exports by key: all keys of a keyed job, or one new file of an incremental job.
func (l *life) backfill(j *job, _ int) {
	if l.Keyed {
		var keys []string
		for _, f := range l.files {
			if f.owner == j && !f.archived {
				l.runArguments(j, f)
				keys = append(keys, f.name)
			}
		}
		if len(keys) > 0 {
			l.call("run", l.jobFile(j), "--keys", strings.Join(keys, ","))
		}
		return
	}
	l.export(j, nil) // a keyed run beside an unfinished incremental one is not coordinated
	f := l.addFile(j, false)
	l.Keyed = true
	l.Dated = false
	f.stale = true
	args := l.runArguments(j, f)
	l.Keyed = false
	if l.call(args...).Code == 0 {
		l.exported(j, f)
	}
	l.export(j, nil)
}

func (l *life) badFile(j *job, _ int) {
	if !l.Keyed {
		l.addFile(j, true)
	}
}

// correctFile replaces a file's rows. Without a scope, a table can replace only what it has lost.
func (l *life) correctFile(j *job, n int) {
	f := l.pick(j, n)
	if f == nil || !l.sinks[0].deletes() || !l.Keyed && (f.stale || f.bad) {
		return
	}
	if !l.Keyed { // an interrupted run cannot continue with another file
		l.catchUp()
	}
	l.rewrite(f)
	f.stale = l.Keyed
	for _, j := range l.jobs {
		l.each(j, f.replaced, func(s *sink, id int) { s.least[id] = 0 })
	}
	if l.Keyed && n%2 == 0 {
		l.overwrite(j, f)
	}
}

// archiveFile removes a file that every job has exported.
func (l *life) archiveFile(j *job, n int) {
	f := l.pick(j, n)
	if f == nil || f.stale || f.bad {
		return
	}
	l.catchUp()
	if l.Keyed || len(l.files) > 1 && f != l.files[0] { // one file stays, by which an edit is recognized
		l.archive(f)
	}
}

func (l *life) edit(j *job, n int) {
	switch n % 6 {
	case 0:
		j.checkpoints, l.scopes.used = !j.checkpoints, l.scopes.planned
	case 1:
		if len(j.names) < 3 {
			j.names = append(j.names, j.name()+"x")
		}
	case 2:
		j.glob = map[string]string{"*.csv": "*.csv*", "*.csv*": "*.csv"}[j.glob]
	case 3:
		moved := l.path("checkout%d", n/6%3) // it may return to an earlier place
		if moved != l.checkout {
			l.must(os.Rename(l.checkout, moved))
			l.checkout = moved
		}
	case 4:
		if !l.Keyed {
			j.filter += " and id > 0"
		}
	case 5:
		l.sinks[n/6%len(l.sinks)].move()
	}
}

func (l *life) backUp(*job, int) {
	for _, s := range l.sinks {
		restore, behind := s.backUp(), s.behind
		s.restore = func() { restore(); s.behind = behind }
	}
}

// restore returns one or all sinks to the latest backup.
func (l *life) restore(_ *job, n int) {
	for i, s := range l.sinks {
		if all := n%3 == 2 || len(l.sinks) == 1; s.restore != nil && (all || i == n%3) {
			s.restore()
			s.behind = s.behind || !all
			l.wentBack(s)
		}
	}
}

func (l *life) loseTable(_ *job, n int) {
	if s := l.sinks[0]; s.lose(n) {
		s.behind = true
		l.wentBack(s)
	}
}

func (l *life) resume(j *job, _ int) { l.call("resume", l.jobFile(j)) }

// abandon gives up an incomplete run, if the job has one.
func (l *life) abandon(j *job, _ int) {
	for _, run := range l.call("status", l.jobFile(j)).Runs {
		if run.Ended.IsZero() {
			l.call("abandon", run.Run)
			return
		}
	}
}

// forget deletes one key. It must leave everything else, whatever the state knows.
func (l *life) forget(j *job, n int) {
	if f := l.pick(j, n); l.Keyed && f != nil && l.sinks[0].deletes() {
		l.replacing(j, f)
		f.stale = true
		l.call("forget", l.jobFile(j), "--key", f.name, "--yes")
	}
}

// inspect runs a command that must not change any row.
func (l *life) inspect(j *job, n int) {
	commands := [][]string{{"verify"}, {"gc", "--yes", "--keep-journals", "1ns"}, {"history"}, {"status", "--check"}, {"plan"}, {"doctor"},
		{"position"}, {"position", "--move-to", "beginning"}}
	args := commands[n%len(commands)]
	before := fmt.Sprint(l.sinks[0].delivered())
	r := l.call(slices.Insert(slices.Clone(args), 1, l.jobFile(j))...)
	if after := fmt.Sprint(l.sinks[0].delivered()); after != before {
		l.t.Fatalf("%s changed the rows from %s to %s", args[0], before, after)
	}
	if args[0] == "history" && r.Code != 0 {
		l.t.Fatalf("history: exit %d", r.Code)
	}
}

// catchUp exports everything that the jobs are owed.
func (l *life) catchUp() {
	for _, j := range l.jobs {
		for _, f := range l.files {
			if l.Keyed && f.owner == j && !f.archived {
				l.export(j, f)
				if f.stale && l.sinks[0].deletes() {
					l.overwrite(j, f)
				}
			}
		}
		if !l.Keyed && j.started {
			l.export(j, nil)
		}
	}
	for _, s := range l.sinks {
		s.behind, s.replacing = false, false
	}
	l.check()
}
