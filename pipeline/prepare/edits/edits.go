// Package edits tells whether a command still describes an interrupted run of its job. It does no I/O.
//
// A user who stops a wrong command and corrects it must not get the mistake published. But tonight's
// cron line must finish last night's run, although a shell may have put other dates and file names
// into it. How strictly the two are compared therefore depends on the run's key:
//
//   - The same key: everything counts but tuning and the values of variables.
//   - No key: dates do not count either. If only the source's path differs, the command may be the next
//     turn of a loop over files, so that counts only if SIGINT has stopped the run.
//   - Another key: only the columns, select list, mode and destination count, without their digits.
//     The key, the name of the source file and those of months and weekdays may have changed in them too.
//
// Once a command has left a run because of a setting, that setting counts under any key.
package edits

import (
	"maps"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Command is what a command asks for.
type Command struct {
	Plan   plan.Plan // with {run} and {date} unexpanded
	Digest string    // of Plan
	Key    string
	Again  int

	SameFiles bool // it reads the unchanged files of the run, wherever they are now
}

// Run is an interrupted run.
type Run struct {
	Begun       *runstate.Begun
	Plan        plan.Plan // of Begun
	Interrupted bool      // SIGINT has stopped it
	LeftFor     []string  // what Find returned to the command that has left it
}

// Find names the settings in which a command differs from a run, in words for a message. It returns
// nil if the command describes the run.
func Find(c Command, r Run) []string {
	changes := changesOf(c, r)
	values := variablePairs(c.Plan, r.Plan)

	switch r.Begun.Key {
	case "":
		return withoutKey(c, r, changes, values)
	case c.Key:
		return withSameKey(c, r, changes, values)
	}
	return withOtherKey(c, r, changes, values)
}

func withSameKey(c Command, r Run, all changes, values []pair) []string {
	found := append(all.except(noMask, values), flagChanges(c, r)...)

	// The same files in another directory are the same export of a key.
	return names(slices.DeleteFunc(found, func(ch change) bool { return ch.name == Source && c.SameFiles }))
}

func withoutKey(c Command, r Run, all changes, values []pair) []string {
	found := append(all.except(dateMask, values), flagChanges(c, r)...)

	// The rows after a position are exported once, so no date in their filter is a routine one. Nor is it
	// if a user has stopped the run, and now exports the same files to the same place.
	isRepeated := r.Interrupted && c.SameFiles && len(all.named(Destination)) == 0
	if r.Begun.Position != nil || isRepeated {
		found = append(found, all.named(Filter, SelectList).except(noMask, values)...)
	}

	// Each turn of a loop may also expect another number of rows.
	if len(all.named(Source)) > 0 {
		found = slices.DeleteFunc(found, func(c change) bool { return c.name == RowChecks })
	}
	differences := names(found)
	if slices.Equal(differences, []string{Source}) && !r.Interrupted {
		return nil
	}
	return differences
}

func withOtherKey(c Command, r Run, all changes, values []pair) []string {
	values = append(values, pair{r.Begun.Key, c.Key})
	fileName := pair{path.Base(r.Plan.Source.Path), path.Base(c.Plan.Source.Path)}

	found := all.named(Columns, SelectList, Mode, Destination).except(digitMask, append(values, fileName))
	if dropsTable(c.Plan, r) {
		found = append(found, change{name: Tables})
	}

	// The key of such a run may be a date in another spelling, so dates never count.
	settled := append(all.except(dateMask, values), flagChanges(Command{Plan: c.Plan, Key: r.Begun.Key, Again: c.Again}, r)...)
	return names(append(found, settled.named(r.LeftFor...)...))
}

// flagChanges compares the options of a command that are no part of its plan's JSON.
func flagChanges(c Command, r Run) (found changes) {
	b := r.Begun
	if b.Key != c.Key {
		found = append(found, change{name: "--key"})
	}
	if b.Again != c.Again {
		found = append(found, change{name: "--again"})
	}
	overwrites := len(b.Supersedes) > 0 && b.Position == nil || r.Plan.History.OverwritesPosition()
	if overwrites && !c.Plan.Overwrite {
		found = append(found, change{name: "--overwrite"})
	}

	// The arguments of a command are not journaled, and may hold dates or secrets.
	bothCommands := c.Plan.Source.IsCommand() && r.Plan.Source.IsCommand()
	if bothCommands && r.Interrupted && b.Origin != c.Plan.Origin {
		found = append(found, change{name: Source})
	}
	return found
}

// dropsTable reports whether a run of many tables has one that the job no longer selects.
func dropsTable(p plan.Plan, r Run) bool {
	if r.Plan.History == nil || !p.ManyTables() {
		return false
	}

	exported := map[string]bool{}
	for _, stream := range r.Begun.Streams {
		exported[stream.Table] = true
	}
	selects := p.TableSelector()
	return slices.ContainsFunc(r.Plan.History.Tables, func(t plan.TableRecord) bool { return exported[t.Table] && !selects(t) })
}

// variablePairs returns the earlier and the present value of each variable.
func variablePairs(now, then plan.Plan) (pairs []pair) {
	if now.Identity == nil || then.Identity == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(then.Identity.Variables)) {
		pairs = append(pairs, pair{then.Identity.Variables[name], now.Identity.Variables[name]})
	}
	return pairs
}
