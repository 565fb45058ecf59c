package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/paths"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// With metadata_to, a job's commit records are stored apart from its data, by destination path.
// If that path changes (a move), the job no longer finds its keys, position and part numbers
// until an operator carries them over.

// pathsOf gives access to the paths that a plan's job has used.
func (exporter *Exporter) pathsOf(p plan.Plan) paths.Job {
	return paths.Job{Opener: exporter.Sinks, Plan: p}
}

// reliesOnRecords reports whether an export depends on the commit records of earlier ones.
func reliesOnRecords(p plan.Plan, key string) bool {
	return key != "" || p.Incremental != nil || slices.ContainsFunc(p.Sinks, plan.Sink.Numbered)
}

// followMoves reports a changed path, and returns the plan that serves a request. That is p, unless
// the key was committed only at a former path that has been carried over. The plan then has that
// path, so that the key is not exported again. It modifies nothing.
func (exporter *Exporter) followMoves(ctx context.Context, p plan.Plan, key string, again int) (plan.Plan, error) {
	exporter.Sinks.UseCredentials(p)
	if !reliesOnRecords(p, key) {
		return p, nil
	}
	if err := exporter.checkMoves(ctx, p, key, again); err != nil || key == "" || p.Overwrite {
		return p, err
	}

	linked, err := exporter.pathsOf(p).Linked(ctx)
	if err != nil || len(linked) == 0 {
		return p, err
	}
	if committed, err := exporter.hasKey(ctx, p, key, again); committed || err != nil {
		return p, err
	}

	for _, former := range linked {
		then := former.Plan.ForKey(key)
		committed, err := exporter.hasKey(ctx, then, key, again)
		if err != nil {
			return p, outcome.Failf(outcome.CodeOf(err), nil, "look for the key at a former path: %w. If the keys of the former paths no longer matter, delete %s",
				err, strings.Join(former.Notes, " and ")).Because(cause.Records)
		}
		if committed {
			return then, nil
		}
	}
	return p, nil
}

// hasKey reports whether a key is committed at exactly a plan's row sinks.
func (exporter *Exporter) hasKey(ctx context.Context, p plan.Plan, key string, again int) (bool, error) {
	mark, err := exporter.findMark(ctx, &request.Request{Plan: p, Key: key, Again: again})
	if _, taken := errors.AsType[*publish.KeyTakenError](err); taken {
		return false, nil
	}
	return mark != nil, err
}

// checkMoves warns about the records that a job has left under another path, or fails if a run must not
// start over without them.
func (exporter *Exporter) checkMoves(ctx context.Context, p plan.Plan, key string, again int) error {
	if p.Amendment != nil && p.Amendment.MoveTo != "" { // the operator has chosen a position
		return nil
	}
	moves, err := exporter.pathsOf(p).Moves(ctx)
	if err != nil || len(moves) == 0 {
		return err
	}

	command := exporter.carryOverCommand(moves[0].Former, key)
	problem := fmt.Sprintf("this job has commit records for %s, but its path is now %s", moves[0].Former.To, p.Sinks[moves[0].Sink].To)
	effect := "its earlier keys are exported again"

	// A shell may fill in another path for each key. That matters only to a key that the former one has.
	mayBeOfOneKey := !template.UsesKey(moves[0].Former.To)
	if mayBeOfOneKey && p.Incremental == nil && !slices.ContainsFunc(p.Sinks, plan.Sink.Numbered) {
		if committed, _ := exporter.hasKey(ctx, paths.Before(p, moves).ForKey(key), key, again); !committed {
			return nil
		}
	}
	if p.Incremental != nil {
		// A move matters only if the former paths have a position and the current ones have none.
		ours, theirs, err := exporter.lastCommits(ctx, p, moves, again)
		if err != nil || ours != nil || theirs == nil {
			return err
		}
		if code := exporter.refusalAfter(moves, p, theirs); code != outcome.Done {
			return outcome.Failf(code, command, "%s. Nothing was exported. Carry over its position, keys and part numbers or, if the new path needs all rows, use %s",
				problem, startOverFlags(p)).Because(cause.MovedPath)
		}
		effect = "it starts over"
	}

	message.Warnf("moved_path", "%s, so %s and any part numbers restart. To carry the records over, now or after this run, run `%s`", problem, effect, command).
		Log(exporter.Log)
	return nil
}

// refusalAfter returns the exit code with which to stop an incremental job whose paths have
// changed, or outcome.Done if it may start over. last is the commit with its position at the former
// paths.
func (exporter *Exporter) refusalAfter(moves []paths.Move, p plan.Plan, last *runstate.Begun) outcome.Code {
	newStart := p.Incremental.Start != "" && p.Incremental.Start != last.Position.Start
	switch {
	case newStart || p.ResyncsAll():
		return outcome.Done
	case len(moves) < len(p.RowSinks()): // as after any change to only some destinations
		return outcome.Usage
	case exporter.Unrecorded(p).Action(history.Incremental) == history.Refuse:
		return outcome.NeedsIntervention
	}
	return outcome.Done
}

// startOverFlags returns the subcommand and flags that make an incremental job export all rows
// again.
func startOverFlags(p plan.Plan) string {
	if p.CapturesChanges() {
		return "run --resync " + shell.Quote(plan.AllTables)
	}
	return "position --move-to " + plan.StartBeginning
}

// carryOverCommand formats the command that carries over the records of a former path.
func (exporter *Exporter) carryOverCommand(former plan.Sink, key string) shell.Words {
	if key != "" { // a job that uses {key} cannot be read without one
		return exporter.PositionCommand("--key=%s --records %s --yes", key, former.To)
	}
	return exporter.PositionCommand("--records %s --yes", former.To)
}

// recordPaths stores the paths of a job whose request has succeeded, so that a later run can detect
// a move.
func (c *command) recordPaths(ctx context.Context, p plan.Plan) {
	if !reliesOnRecords(p, c.req.Key) {
		return
	}
	if err := c.pathsOf(p).Record(ctx); err != nil { // the export stands, and the next run tries again
		message.Warnf("not_recorded", "cannot record the job's paths, so a run with another state may overlook a change to them; allow writing there").
			Log(c.Log, "error", err)
	}
}
