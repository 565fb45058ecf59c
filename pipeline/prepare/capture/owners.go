package capture

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// A mirror is a destination table that is kept equal to its source table. Jobs can share a database
// or catalog, but each mirror in it belongs to one of them. A job takes over the mirror of another
// only if --resync asks for that, or if the table has been dropped.
//
// Each takeover leaves a numbered note at the mirror. A job's commits store a stamp for each
// mirror, which includes the number of takeovers that the job has seen.

// foreignMirror is the error for a mirror that belongs to another job.
type foreignMirror struct {
	table string // the table's name at the source
	to    string // the mirror's URL
	owner history.MirrorOwner
}

func (f *foreignMirror) Error() string {
	return fmt.Sprintf("destination %s belongs to job %s", f.to, f.owner.Job)
}

// claimMirrors sets the table's Claims, or fails if a mirror belongs to another job. It reports whether a
// mirror that the job may write to has had another owner since the job's last commit.
func (t tableCheck) claimMirrors(ctx context.Context, ledger *history.Ledger) (changedOwner bool, _ error) {
	t.Claims = map[string]request.Claim{}
	for i, mirror := range ledger.Open {
		sink := ledger.Plans[i]
		if !sink.Mirrors() {
			continue
		}

		owner, takeovers, err := t.otherOwner(ctx, mirror)
		if err != nil {
			return false, outcome.DestinationFailure(sink.To, err)
		}

		claim := request.Claim{Takeovers: takeovers}
		switch {
		case owner == nil:
		case t.resynced || mirror.IsDropped():
			claim = request.Claim{Takeovers: takeovers + 1, TakenFrom: owner.Job}
		default:
			return false, t.refuse(&foreignMirror{table: t.Listed.Ref, to: sink.To, owner: *owner}, t.hasWritten(mirror))
		}
		t.Claims[mirror.Identity()] = claim
		t.owned[sink.To] = claim.Takeovers

		if t.hasWritten(mirror) && takeovers != t.stamps()[mirror.Identity()].Takeovers {
			changedOwner = true
		}
	}
	return changedOwner, nil
}

// otherOwner returns the job that a mirror belongs to, or nil if that is this job or none. It also
// returns how often the mirror has been taken over.
func (t tableCheck) otherOwner(ctx context.Context, mirror *features.Sink) (*history.MirrorOwner, int, error) {
	seen := t.stamps()[mirror.Identity()].Takeovers
	takeovers, owner, err := history.LastTakeover(ctx, mirror, seen)
	if err != nil {
		return nil, 0, err
	}

	// Releases up to 0.5.0 took tables over without a note. With --resync, look for the real owner,
	// so that the missing note is written.
	mayLackNote := t.resynced && takeovers == 0

	// A mirror that the job has written to is still its own if nobody has taken it over since.
	if t.hasWritten(mirror) && takeovers == seen && !mayLackNote {
		return nil, takeovers, nil
	}

	// A mirror that was never taken over belongs to the job that last wrote to it.
	if owner == nil {
		owner, err = history.LastMirrorWriter(ctx, mirror)
	}
	if owner == nil || owner.Is(t.Plan) {
		return nil, takeovers, err
	}
	return owner, takeovers, nil
}

// hasWritten reports whether the job's position covers earlier writes to a mirror.
func (t tableCheck) hasWritten(mirror *features.Sink) bool {
	if _, isStamped := t.stamps()[mirror.Identity()]; isStamped {
		return true
	}

	// Releases up to 0.4.0 stored no stamps.
	if t.Name == "" {
		return t.previous != nil && history.Wrote(t.previous.Begun, mirror)
	}
	at := t.Record.Position
	if at == nil {
		return false
	}
	neverHadRows := t.stamps() == nil && at.LastRows == ""
	return neverHadRows || slices.Contains(at.Sinks, mirror.Identity())
}

// refuse returns the failure for a table whose mirror belongs to another job, with advice for a job
// that already has a position. wasOwn means that this job has written to the mirror before.
func (t tableCheck) refuse(foreign *foreignMirror, wasOwn bool) error {
	separate := advice.Textf("choose another name with %s", advice.Flags("--table"))
	if t.Name != "" {
		separate = advice.Textf("add %s to --exclude-tables, and mirror it to another name with a job of its own",
			shell.Quote(tablename.Exact(t.Name)))
	}
	remedy := advice.Textf("To leave it to that job, %s. To take it over, which deletes that job's rows, run `%s`",
		separate, position.ResyncCommand(t.Env, t.Listed.Ref))

	reason := cause.ForeignMirror(foreign.owner.Job)
	if wasOwn {
		return outcome.Failf(outcome.NeedsIntervention, nil, "%w, which has taken it over from this one. %s", foreign, remedy).Because(reason)
	}
	return outcome.Failf(outcome.Usage, nil, "%w. %s", foreign, remedy).Because(reason)
}

// refuseFirstRun returns the failure of a job without a position, some of whose mirrors belong to others.
func (c *Tracker) refuseFirstRun(ctx context.Context, j *position.Job) error {
	first := slices.MinFunc(c.foreign, func(a, b *foreignMirror) int { return cmp.Compare(a.table, b.table) })
	ways := advice.Textf("\n  to keep the jobs apart, use %s", advice.Flags("--table "+shell.Quote(c.separateName(j.Plan))))

	// The owner may be this same job under its former name, so offer to continue its position. Errors
	// are ignored, because only this hint depends on the commits.
	sequences, _ := j.Ledger.Sequences(ctx)
	for _, q := range sequences {
		if last := q.Mark.State().Begun; last.Job == first.owner.Job && !q.Moved {
			ways = advice.Textf("%s\n  if this is job %s with a new name and address, continue it: `%s`",
				ways, last.Job, j.MoveCommand("", string(last.Run)))
			break
		}
	}

	return outcome.Failf(outcome.Usage, nil,
		"another job already mirrors to the destination of %s. Nothing was exported:%s", describeForeign(c.foreign), ways).Because(cause.SharedTable)
}

var notInIdentifier = regexp.MustCompile(`[^a-z0-9]+`)

// separateName suggests a value of --table that keeps the job's mirrors apart from those of other
// jobs by including its name, such as "shop_orders", "shop_{table}" or "shop.{table}".
func (c *Tracker) separateName(p plan.Plan) string {
	identifier := func(text string) string {
		return notInIdentifier.ReplaceAllString(strings.ToLower(text), "_")
	}

	job := identifier(p.Name)
	first := c.tables.All[0].Listed.Name
	if !p.ManyTables() {
		return job + "_" + identifier(first.Table)
	}

	tableSink := slices.IndexFunc(p.Sinks, func(s plan.Sink) bool { return s.Records != nil })
	template := p.Sinks[tableSink].Tables
	hasManySchemas := slices.ContainsFunc(c.tables.All, func(t *request.Table) bool { return t.Listed.Name.Schema != first.Schema })
	if template == "{schema}.{table}" && !hasManySchemas {
		return job + ".{table}"
	}
	return strings.Replace(template, "{table}", job+"_{table}", 1)
}

// describeForeign lists tables and their owners for a message, as in "orders (job shop)".
func describeForeign(mirrors []*foreignMirror) string {
	var names []string
	for _, f := range mirrors {
		names = append(names, fmt.Sprintf("%s (job %s)", f.table, f.owner.Job))
	}

	slices.Sort(names)
	return outcome.Abbreviate(slices.Compact(names))
}

// takeOver records the table's takeovers at its mirrors, before the run changes them in any way.
func takeOver(ctx context.Context, t *request.Table) error {
	for i, sink := range t.Plan.RowSinks() {
		claim := t.Claims[t.Open[i].Identity()]
		if claim.TakenFrom == "" {
			continue
		}

		owner := history.MirrorOwner{Job: t.Plan.Name, Identity: t.Plan.Identity, Run: t.Run}
		if err := history.TakeOver(ctx, t.Open[i], claim.Takeovers, owner); err != nil {
			return outcome.DestinationFailure(sink.To, err)
		}
		message.Warnf("taken_over", "taking the table over from job %s", claim.TakenFrom).Log(t.Log, "destination", sink.To)
	}
	return nil
}
