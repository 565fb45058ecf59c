package life_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestTables plays the lives of a job that exports many tables of a SQLite database to files.
func TestTables(t *testing.T) {
	t.Parallel() // no other parallel test uses the flags of rapid
	playSteps(t, stepNames(tablesEvents), (*lives+3)/4, func(base *life, steps []step) {
		l := beginTables(base)
		for _, s := range steps {
			l.t.Logf("== %v", s)
			l.happened = append(l.happened, s.Name)
			tablesEvents[s.Name].do(l, s.N)
			l.check()
		}
		l.t.Log("== catching up")
		l.catchUp()
	})
}

// tablesLife is one job of many tables. It shares the commands and hosts of a life, but not its model.
type tablesLife struct {
	*life
	source  *tableSource
	layout  string // of a table's directory below a sink
	stores  []*store
	exports []*export // one for each key, or the only one of a cursor
}

// export is a key of the job, or everything that it exports by cursor.
type export struct {
	key         string
	snapshots   []snapshot // of the source at each command that may have read it
	shared      []string   // the tables that a single-table job has tried to export
	excluded    []string   // those of them that were left to it
	replacing   bool       // an overwrite may be unfinished
	interrupted bool       // the next overwrite may only finish a killed one

	replacingInBackup bool
}

var layouts = []string{"{table}", "{table}/dt={key}", "dt={key}/{table}"}

func beginTables(base *life) *tablesLife {
	base.makeDirectories()
	l := &tablesLife{life: base, source: newTableSource(base), layout: layouts[0], exports: []*export{{}}}
	if l.Keyed {
		l.exports[0].key = "k0"
	}
	if l.Keyed && l.Dated {
		l.layout = layouts[1+l.IDs%2]
	}
	l.stores = []*store{newStore(base, "a")}
	if l.TwoSinks {
		l.stores = append(l.stores, newStore(base, "b"))
	}
	var text strings.Builder
	fmt.Fprintf(&text, "name: shop\nsource: {path: '%s', tables: ['t*']}\ncheckpoint: {rows: 3}\ncommit_wait: 0s\non_schema_change: evolve\n", l.source.url())
	if !l.Keyed {
		text.WriteString("incremental: cursor\ncursor: id\nlag: 1ms\n")
	}
	text.WriteString("sinks:\n")
	for _, s := range l.stores {
		fmt.Fprintf(&text, "  - {to: '%s/%s/', format: csv}\n", s.out(), l.layout)
	}
	l.must(os.WriteFile(l.jobFile(), []byte(text.String()), 0o600))
	return l
}

func (l *tablesLife) jobFile() string { return l.path("shop.yaml") }

// directoryOf returns a table's directory, relative to a sink.
func (l *tablesLife) directoryOf(x *export, table string) string {
	return strings.NewReplacer("{table}", table, "{key}", x.key).Replace(l.layout)
}

// runArguments returns the command that runs an export.
func (l *tablesLife) runArguments(x *export, flags ...string) []string {
	args := []string{"run", l.jobFile()}
	if l.Keyed {
		args = append(args, "--key", x.key)
	}
	for _, table := range x.excluded {
		args = append(args, "--exclude-tables", table)
	}
	return append(args, flags...)
}

// pick returns one of the latest exports.
func (l *tablesLife) pick(n int) *export { return l.exports[len(l.exports)-1-n%2%len(l.exports)] }
