package history

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The directory of one of many tables is known by its ID, which is among its oldest files. A cleanup
// by age therefore deletes the ID, and in time all files of a quiet table. That is no loss, unlike the
// deletion of just that directory. The records of the run that last wrote there tell the two apart.

// OpenMember opens the row sinks of one of many tables, like OpenLedger. l has the job's own sinks.
func (l *Ledger) OpenMember(ctx context.Context, rows []plan.Sink) (*Ledger, error) {
	member, err := l.OpenLedger(ctx, rows, l.ReadOnly)
	member.roots = l.Plans
	return member, err
}

// wasCleanedUp reports whether a cleanup by age explains why a table's directory lacks the ID that it
// had when a run last wrote to it.
func (l *Ledger) wasCleanedUp(ctx context.Context, s plan.Sink, run runstate.Token) (isCleaned bool, _ error) {
	if len(l.roots) == 0 || s.Records != nil || run == "" {
		return false, nil
	}
	manifest := runstate.ManifestName(run)

	// The directory still has the run, or a lifecycle rule is due to have deleted it.
	err := l.Sinks.Peek(ctx, s.Place(), func(sink *features.Sink) (err error) {
		isCleaned, err = hasNote(ctx, sink, manifest)
		if !isCleaned && sink.Limited != nil {
			limits, _ := sink.Limited.Limits(ctx) // a rule that cannot be read explains nothing
			isCleaned = limits.Expiry > 0 && l.Retry.Now().Sub(run.Began()) >= limits.Expiry
		}
		return err
	})
	if err = outcome.IgnoreAbsent(err); isCleaned || err != nil {
		return isCleaned, err
	}

	// Otherwise the root must have lost its records of the run too, which are of the same age.
	at := slices.IndexFunc(l.roots, func(root plan.Sink) bool { return root.To == s.Under })
	if at < 0 {
		return false, nil
	}

	isKnown := false
	err = l.Sinks.Peek(ctx, l.roots[at].Place(), func(root *features.Sink) (err error) {
		isKnown, err = hasNote(ctx, root, stage.DoneNote(run))
		if !isKnown && err == nil {
			isKnown, err = hasNote(ctx, root, manifest)
		}
		return err
	})
	return !isKnown && err == nil, err
}
