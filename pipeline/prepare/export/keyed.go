package export

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// keyed is the policy of an export with an idempotency key, which commits once at its destinations.
// They keep a commit record (mark) for the key, which takes precedence over the local state.
type keyed struct{ common }

func (keyed) commitsOnce() bool { return true }

// resumes accepts an incomplete run of the same key, unless it has only other destinations. A key
// belongs to its destinations, so the same key elsewhere is another export.
func (req keyed) resumes(b *runstate.Begun) bool {
	return isRequested(req.Request, b) && req.SharesSink(req.Located(b))
}

// satisfiedBy rejects a run that another host has finished and then overwritten, so that the
// command looks again and reports the key's latest commit.
func (keyed) satisfiedBy(s *runstate.State) bool {
	return s.Ended == nil || !s.Ended.Superseded || s.Undone() || s.Retracted()
}

// place reviews the job's earlier keys. If inferring the columns would run a query or command, it
// first looks for the key's mark, which makes that work unnecessary. It ignores errors, because
// reserve meets them again.
func (req keyed) place(ctx context.Context, pl *placer, _ position.Tracker) (mark *publish.Mark, _ error) {
	if !req.Plan.Source.Traits().Rereadable {
		mark = pl.committedMark(ctx, req.Request)
	}
	if mark == nil {
		pl.reviewIndex(ctx)
	}
	return mark, nil
}

// reserve returns the key's mark if the key is committed. Otherwise it assigns the run the next
// free slot, which is the numbered place for its mark. It fails if the destinations show that the
// key has lost a commit and must not simply be exported again.
func (req keyed) reserve(ctx context.Context, o *opened, _ position.Tracker) (*publish.Mark, error) {
	ledger := o.ledgerOf(o.root)
	key := ledger.Key(req.Key, req.Again)
	tail, err := key.Begin(ctx)
	if err != nil || tail.Mark != nil {
		return tail.Mark, cmp.Or(outcome.KeyFailure(err), err)
	}

	if err := o.archiveRepeated(ctx, ledger); err != nil {
		return nil, err
	}
	if err := o.checkNewKey(ctx, o.placement, ledger); err != nil {
		return nil, err
	}

	o.Slot, o.Follows = position.SlotAfter(tail)
	losses, err := ledger.LostAfter(ctx, key, nil)
	return nil, cmp.Or(err, refuseKey(req.Request, losses))
}

// confirmKey reports whether the key, for which the state has the ended run r, still counts as
// exported. If the destinations have a commit record, that record's result replaces r. Only if they
// have none can the state's run count.
func (c *command) confirmKey(ctx context.Context, r *outcome.Result) (bool, error) {
	req := c.req
	ledger, mark, err := c.lookUpKey(ctx, req, c.readOnly)
	defer ledger.Release()
	switch {
	case err != nil && outcome.KeyFailure(err) == nil:
		return false, outcome.Fail(outcome.CodeOf(err), nil, err).Because(cause.Records)
	case mark != nil && c.readOnly:
		return false, nil // the caller looks at the commit record
	case mark != nil:
		*r, err = c.followKeyAt(ctx, ledger, mark)
		return true, err
	}

	// There is no commit record, so compare the request with the state's run.
	s := r.State()
	here := c.locate(ctx, req, s.Begun, ledger)
	if !req.SamePlan(s.Begun) {
		if !req.SharesSink(here.Begun) {
			return false, nil // a key belongs to its destinations
		}
		mismatch := run.PlanMismatch(req.Plan, here.Begun, run.CommittedKey)
		return false, planMismatch(req, s.Begun, mismatch)
	}

	// What the destinations still have decides whether the key is exported again.
	losses, err := ledger.WithoutRecord(ctx, ledger.Key(req.Key, req.Again), s)
	if err != nil {
		return false, err
	}
	action, loss := losses.Decide(history.Keyed)
	switch {
	case action == history.Refuse:
		return false, lostKeyError(req, loss)
	case action == history.Reload:
		if !c.readOnly && !c.reloading {
			c.reloading = true // the state may have several runs of the key
			message.Warnf("lost_commit_record", "this key was exported before, but the destination has lost its commit record, so it is exported again").
				Log(c.Log, "run", s.Begun.Export())
		}
		return false, nil
	case !s.Final():
		return false, outcome.Failf(outcome.NeedsIntervention, overwriteCommand(req),
			"key %q was exported in part, and its commit records are gone. Export it again",
			req.Key).Because(cause.Partial)
	case r.Outcome == runstate.Partial:
		r.Failed(outcome.Partial(s))
	case !c.readOnly:
		c.warnAboutKey(ctx, ledger, here.Begun, r, false)
	}
	return true, nil
}

// compare reports in r whether the source has changed since the key was committed. A source without
// a fingerprint cannot be compared. If it is a pipe, its input is read and discarded.
func (req keyed) compare(ctx context.Context, exporter *Exporter, r *outcome.Result) {
	if !req.Plan.Source.Traits().Fingerprinted {
		if drainer, piped := req.Source.(source.Drainer); piped {
			if err := drainer.Drain(ctx); err != nil {
				r.Warn(message.Warnf("unread_input", "the key was already committed, and discarding the input failed: %v", err))
			}
		}
		return
	}

	b := r.State().Begun
	then := req.Compare(b).Plan.Source
	sameContent := req.Found.Content == b.Content // unlike Digest, this ignores a touch
	switch {
	case !then.Traits().Fingerprinted: // an earlier release ran the query in DuckDB
		return
	case req.Plan.Source.ArchiveTo != "" && req.Plan.WithKey[req.Plan.Source.Path] == "": // new files are the next key's
		return
	case then.Path != req.Plan.Of(b.Export()).Source.Path: // SamePlan has compared the moved files
		return
	case req.Found.Digest == b.Fingerprint || req.Found.Digest == exporter.Runner.LastOf(b).Fingerprint:
		return
	case (sameContent || req.OnlyVersionsDiffer(b)) && !b.Continues() && exporter.sourceIntact(ctx, r.State()):
		return
	case sameContent && !then.Traits().Rereadable && !slices.ContainsFunc(req.Files(), exceedsFingerprint):
		return
	}

	// The source differs. If files were only archived or touched, the export lacks no rows.
	_, files := req.CompareFiles(b, request.ByContent)
	editedInPlace := sameContent && !b.Continues()
	lacksRows := len(files) > 0 || editedInPlace || !then.Traits().Files
	req.reportChange(r, files, lacksRows)
}

// reportChange reports that the source, or the given files of it, have changed since the key was
// committed. lacksRows means that the source may have rows that were not exported, which makes this
// a finding instead of a notice. With Plan.FailOnSourceChange, r fails in either case.
func (req keyed) reportChange(r *outcome.Result, files []string, lacksRows bool) {
	changed := "the source has changed since this key was exported, and the changes were not exported"
	if len(files) > 0 {
		changed += " (" + outcome.Abbreviate(files) + ")"
	}

	if lacksRows {
		hint := outcome.RedoHint(r.State().Begun)
		remedy := strings.ToUpper(hint[:1]) + hint[1:]
		if outcome.OverwriteRedoes(r.State().Begun) {
			remedy = "To export them, run `" + overwriteCommand(req.Request).String() + "`"
		}
		r.Findings = append(r.Findings, health.Finding{Kind: health.ChangedSource, Keys: []string{req.Key}, Count: 1, Cause: changed,
			Remedy: remedy, Evidence: req.Found.Digest})
	}

	if req.Plan.OnlyScopedTables() {
		changed += "; use --overwrite to replace the export"
	}
	if req.Plan.FailOnSourceChange {
		r.Failed(outcome.Failf(outcome.NeedsIntervention, nil, "%s", changed).Because(cause.ChangedSource))
	} else if !lacksRows && req.Plan.Source.ArchiveTo == "" {
		r.Warn(message.Notef("source_gone", "this key was already exported, and some of its source files have been removed since"))
	}
}

// exceedsFingerprint reports whether a file has bytes between the two blocks that its fingerprint covers.
func exceedsFingerprint(f source.File) bool { return f.Bytes > 2*stage.FingerprintBlock }
