package life_test

import (
	"fmt"
	"os"
	"slices"
)

// tablesEvents are the steps of a life with many tables.
var tablesEvents = map[string]weighted[func(l *tablesLife, n int)]{
	"run":               {6, func(l *tablesLife, n int) { l.export(l.pick(n)) }},
	"killed run":        {6, (*tablesLife).killedRun},
	"overwrite":         {2, (*tablesLife).overwrite},
	"new key":           {2, (*tablesLife).newKey},
	"new rows":          {6, (*tablesLife).newRows},
	"new table":         {3, func(l *tablesLife, n int) { l.source.show(tableOf(n), n/4%3) }},
	"removed table":     {2, func(l *tablesLife, n int) { l.source.remove(tableOf(n), n/4%2 == 0) }},
	"emptied table":     {1, func(l *tablesLife, n int) { l.source.empty(tableOf(n)) }},
	"new column":        {1, func(l *tablesLife, n int) { l.source.addColumn(tableOf(n)) }},
	"lost state":        {2, func(l *tablesLife, _ int) { l.must(os.RemoveAll(l.state())) }},
	"other host":        {2, func(l *tablesLife, _ int) { l.host = 1 - l.host }},
	"consumer":          {1, func(l *tablesLife, n int) { l.storeOf(n).consume(l.pick(n / 2)) }},
	"backup":            {2, (*tablesLife).backUp},
	"restore":           {2, (*tablesLife).restore},
	"deleted directory": {1, func(l *tablesLife, n int) { l.storeOf(n / 4).deleteDirectory(l.directoryOf(l.pick(n/8), tableOf(n))) }},
	"single-table job":  {2, (*tablesLife).singleTableJob},
	"resume":            {1, func(l *tablesLife, _ int) { l.call("resume", l.jobFile()) }},
	"abandon":           {1, (*tablesLife).abandon},
	"inspect":           {2, (*tablesLife).inspect},
}

func tableOf(n int) string { return tableNames[n%len(tableNames)] }

func (l *tablesLife) storeOf(n int) *store { return l.stores[n%len(l.stores)] }

// newRows changes all tables at once, so that no two snapshots have a table in common.
func (l *tablesLife) newRows(n int) {
	for i, table := range tableNames {
		l.source.insert(table, 1+(n+i)%3)
	}
}

func (l *tablesLife) newKey(int) {
	if l.Keyed && l.Dated {
		l.exports = append(l.exports, &export{key: fmt.Sprint("k", len(l.exports))})
	}
}

// killedRun kills a run or, if the key may be committed, an overwrite.
func (l *tablesLife) killedRun(n int) {
	x := l.pick(n)
	args := l.runArguments(x)
	if l.Keyed && len(l.stores[0].roots(l.stores[0].out(), x)) > 0 {
		args = append(args, "--overwrite")
	}
	x.interrupted = true
	l.kill(n*len(l.stores)+l.commands%3, l.reading(x, args)...) // each sink adds about as many steps as n can count
}

func (l *tablesLife) overwrite(n int) {
	if l.Keyed {
		l.export(l.pick(n), "--overwrite")
	}
}

func (l *tablesLife) backUp(int) {
	for _, s := range l.stores {
		s.restore = s.backUp()
	}
	for _, x := range l.exports {
		x.replacingInBackup = x.replacing
	}
}

// restore returns one or all sinks to the latest backup, which may have an unfinished overwrite.
func (l *tablesLife) restore(n int) {
	for i, s := range l.stores {
		if all := n%3 == 2 || len(l.stores) == 1; s.restore != nil && (all || i == n%3) {
			s.restore()
			for _, x := range l.exports {
				x.interrupted, x.replacing = true, x.replacing || x.replacingInBackup
			}
		}
	}
}

// singleTableJob exports one table with the job's key to the job's directory for it. Whichever job comes
// second must be refused.
func (l *tablesLife) singleTableJob(n int) {
	x, table := l.pick(n/8), tableOf(n)
	if l.Keyed && l.source.has(table) {
		x.shared = append(x.shared, table)
		l.call("run", "--name", "single-"+table, "--from", l.source.url(), "--from-table", table, "--key", x.key,
			"--to", l.storeOf(n/4).out()+"/"+l.directoryOf(x, table)+"/", "--format", "csv")
	}
}

// abandon gives up an incomplete run, if the job has one.
func (l *tablesLife) abandon(int) {
	for _, run := range l.call("status", l.jobFile()).Runs {
		if run.Ended.IsZero() {
			l.call("abandon", run.Run)
			return
		}
	}
}

// inspect runs a command that must not change any row.
func (l *tablesLife) inspect(n int) {
	commands := [][]string{{"verify"}, {"gc", "--prune", "--yes", "--keep-journals", "1ns"}, {"history"}, {"status", "--check"}, {"plan"}, {"doctor"},
		{"position"}, {"position", "--move-to", "beginning"}}
	args := commands[n%len(commands)]
	before := fmt.Sprint(l.stores[0].visible())
	r := l.call(slices.Insert(slices.Clone(args), 1, l.jobFile())...)
	if after := fmt.Sprint(l.stores[0].visible()); after != before {
		l.t.Fatalf("%s changed the rows from %s to %s", args[0], before, after)
	}
	if args[0] == "history" && r.Code != 0 {
		l.t.Fatalf("history: exit %d", r.Code)
	}
}
