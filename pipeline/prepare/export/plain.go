package export

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// plain is the policy of an export that has neither a key nor a position.
//
// A run looks at its destinations after the last commit of its sequence has ended, and can commit only in
// the next slot. What it has seen therefore still holds when it commits, as far as the runs of that
// sequence are concerned.
//
// The other files of this mode are plain_repeat.go (nothing to do), plain_overwrite.go and plain_refusal.go.
type plain struct{ common }

func (req plain) commitsOnce() bool { return !req.Plan.Overwrite }

// needsEmpty reports whether the run refuses the rows that its destinations have, unless it overwrites
// them. --again asks for duplicates, and an upsert or a replacement makes none.
func (req plain) needsEmpty() bool {
	p := req.Plan
	if p.Overwrite {
		return anyTableSink(p, plan.Sink.AddsRows) || anyTableSink(p, plan.Sink.ReplacesAll)
	}
	return p.FailExisting && req.Again == 0 && anyTableSink(p, plan.Sink.AddsRows)
}

// sequence returns the sequence in which the run commits. Runs that depend on all contents of a
// destination share one. The others do not wait for each other: a run of files competes only with runs of
// the same files, and any other with none.
func (req plain) sequence(ledger *history.Ledger) publish.Key {
	p := req.Plan
	switch {
	case req.needsEmpty() || p.Overwrite || req.Again == 0 && anyTableSink(p, isSingleFile):
		return ledger.PlainKey(p)
	case p.Source.Traits().Fingerprinted:
		return req.sequenceOfFiles(ledger)
	}
	return ledger.Key(publish.ReservedKey+string(req.Run), req.Again)
}

// sequenceOfFiles returns the sequence that is named after the request's selection and the content of its files.
func (req plain) sequenceOfFiles(ledger *history.Ledger) publish.Key {
	p := req.Plan
	variables := cmp.Or(p.Identity, &runstate.JobIdentity{}).Variables
	id := fmt.Appendf(nil, "%q %q %q %q", req.Found.Content, p.Source.Part(), p.FilterDigest(), variables)
	return ledger.Key(publish.ReservedKey+"files "+runstate.DigestOf(id), req.Again)
}

func isSingleFile(s plan.Sink) bool { return s.File }

// anyTableSink reports whether the row sink of any table of a plan satisfies match.
func anyTableSink(p plan.Plan, match func(plan.Sink) bool) bool {
	for i, s := range p.Sinks {
		if !s.Rejects && slices.ContainsFunc(p.SinksUnder(i), match) {
			return true
		}
	}
	return false
}

// resumes accepts a run of the same plan and date that shares a source file, since a new run would export
// that file twice. Modification times are ignored, because resuming compares the content.
func (req plain) resumes(b *runstate.Begun) bool {
	if !b.IsPlain() || b.Again != req.Again || req.Found == nil {
		return false
	}
	if req.Plan.Overwrite {
		return req.SharesSink(req.Located(b)) && req.redoes(describeRun(b))
	}
	if !req.SamePlan(b) || !req.SameDates(b) {
		return false
	}

	id := request.ByContent
	if b.Continues() { // some checkpoints are published, and the source may have been corrected since
		id = request.ByPath
	}
	shared, _ := req.CompareFiles(b, id)
	return b.Content == req.Found.Content || len(shared) > 0 || req.Compare(b).Plan.Source.ByRanges
}

func (req plain) takeOver(s *runstate.State) run.ResumeOptions {
	if req.Plan.Overwrite {
		return overwrite{keyed(req)}.takeOver(s)
	}
	return req.common.takeOver(s)
}

// satisfiedBy accepts an earlier command's run unless the source may have other rows by now, and a new run
// can replace that run's rows with them.
func (req plain) satisfiedBy(s *runstate.State) bool {
	b, src := s.Begun, req.Plan.Source
	switch {
	case req.Plan.Overwrite:
		return overwrite{keyed(req)}.satisfiedBy(s)
	case b.Export() == req.Run, req.Found == nil, src.Capabilities().Piped, src.ByRanges, anyTableSink(req.Plan, plan.Sink.AddsRows):
		return true
	}

	_, changed := req.CompareFiles(b, request.ByContent)
	return src.Traits().Fingerprinted && (len(changed) == 0 || req.SameFiles(b, false))
}

// place checks the destinations before any of them is created, and before the source's snapshot is
// taken. It returns a *repeatedError if the request has nothing to do.
func (req plain) place(ctx context.Context, pl *placer, _ position.Tracker) (*publish.Mark, error) {
	known, err := req.knownCommits(ctx, pl)
	if err != nil {
		return nil, err
	}
	if mark, err := req.checkRepeat(ctx, pl, known); mark != nil || err != nil {
		return mark, err
	}

	if !req.needsEmpty() {
		if req.Plan.Overwrite {
			req.supersedeLatest(pl, known)
		}
		return nil, nil
	}

	if err := pl.listTables(ctx, pl.placement); err != nil {
		return nil, err
	}
	if err := req.checkTables(ctx, pl, known); err != nil {
		return nil, err
	}
	if err := req.checkOtherCommits(ctx, pl.draft); err != nil {
		return nil, err
	}
	return nil, pl.Tables.TakeSnapshot(ctx)
}

// knownCommits returns the commits that may stand for the request or in its way, oldest first: the last
// of each sequence that it could have used, and the job's recent ones according to its state. Only the
// state has the commits of those releases that stored no record of a plain export.
func (req plain) knownCommits(ctx context.Context, pl *placer) (known []*runstate.State, err error) {
	pl.ledger, err = pl.OpenLedger(ctx, req.Expanded().RowSinks(), pl.readOnly)
	defer pl.ledger.Release()
	if err != nil {
		return nil, err
	}

	own := req.sequence(pl.ledger)
	sequences := []publish.Key{own}
	var indexed []string
	if req.mayRepeat() {
		indexed = []string{runstore.ExportName("", req.Found.Digest)}
		if anyTableSink(req.Plan, plan.Sink.AddsRows) && req.Again == 0 {
			sequences = []publish.Key{req.sequenceOfFiles(pl.ledger), pl.ledger.PlainKey(req.Plan)}
		}
	}

	runs, _ := pl.Store.WorkingSet(req.Plan.Name, indexed...) // beginning the run reports the error
	for _, key := range sequences {
		mark, err := pl.ledger.LastCommit(ctx, key)
		if err != nil {
			return nil, err
		}
		if mark == nil {
			continue
		}

		if err := req.finishLast(ctx, pl, mark); err != nil {
			return nil, err
		}
		if key.Name == own.Name {
			pl.Follows = mark.Run
		}
		pl.locate(ctx, req.Request, mark.State().Begun, pl.ledger)
		if !slices.ContainsFunc(runs, func(r runstore.Entry) bool { return r.Run == mark.Run && r.Committed() }) {
			runs = slices.Concat(runs, pl.Store.WithCommit(nil, mark.State()))
		}
	}
	runs = slices.SortedFunc(slices.Values(runs), func(a, b runstore.Entry) int { return cmp.Compare(a.Run, b.Run) })

	for _, r := range runs {
		if r.Committed() && !r.View.State.Undone() {
			known = append(known, r.View.State)
		}
	}
	return known, nil
}

// finishLast finishes the last commit of a sequence, whose rows may not be visible yet.
func (req plain) finishLast(ctx context.Context, pl *placer, mark *publish.Mark) error {
	s := mark.State()
	presence, err := pl.ledger.Presence(ctx, s)
	if err != nil {
		return outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	if !presence.Interrupted || len(presence.Losses) > 0 || pl.readOnly {
		return nil
	}

	// Rows that only another machine has would seem lost here, although that machine may be loading them.
	isElsewhere := pl.Store.Entry(s.Begun.Job, s.Begun.Run).Begun() == nil && !req.Compare(s.Begun).Plan.Source.Traits().Rereadable
	if isElsewhere && !req.Plan.Overwrite && !canPublish(ctx, pl.ledger, s) {
		return req.refuseUnfinished(s.Begun)
	}

	_, err = pl.finishPredecessor(ctx, mark, presence)
	return err
}

// checkTables fails if the run would add rows beside others that may be the same. For an overwrite, it
// also lists the exports to replace.
func (req plain) checkTables(ctx context.Context, pl *placer, known []*runstate.State) error {
	found, err := pl.readContents(ctx, pl.Tables.All, known, plan.Sink.AddsRows)
	if err != nil {
		return err
	}

	if req.Plan.Overwrite {
		if err := req.checkReplacedTables(ctx, pl, known); err != nil {
			return err
		}
		return req.overwrite(pl, found, known)
	}

	found = slices.DeleteFunc(found, func(c history.Contents) bool { return !c.HasRows })
	if len(found) > 0 {
		return req.refuse(found, known)
	}
	return nil
}

// readContents looks into those destinations of some tables that match. The result has their order.
func (d draft) readContents(ctx context.Context, tables []*request.Table, known []*runstate.State, match func(plan.Sink) bool) ([]history.Contents, error) {
	found := make([][]history.Contents, len(tables))
	err := request.Each(ctx, tables, func(ctx context.Context, t *request.Table) error {
		i := slices.Index(tables, t)
		for _, s := range t.Expanded().RowSinks() {
			if !match(s) {
				continue
			}
			c, err := d.ReadContents(ctx, s, known)
			if err != nil {
				return err
			}
			found[i] = append(found[i], c)
		}
		return nil
	})
	return slices.Concat(found...), err
}

// checkOtherCommits fails if a run of another sequence has begun to publish, and has not ended. The root
// of many tables is not checked, because its other jobs may have other tables.
func (req plain) checkOtherCommits(ctx context.Context, d draft) error {
	if req.Plan.ManyTables() {
		return nil
	}

	ledger, err := d.OpenLedger(ctx, req.Expanded().RowSinks(), true)
	defer ledger.Release()
	if err != nil || len(ledger.Open) == 0 {
		return err
	}

	s, err := ledger.OtherUnfinished(ctx, req.Plan)
	if s == nil || err != nil {
		return err
	}
	problem := fmt.Sprintf("%s is receiving the rows of run %s, of job %s", ledger.Plans[0].To, s.Begun.Export(), s.Begun.Job)
	return occupied(problem, "\n  to finish that run: let it end or, if it has stopped, repeat its command"+offerAppend(req.Request))
}

// reserve assigns the run the slot after the commit that place has seen. If there is a later one, the
// command starts over.
func (req plain) reserve(ctx context.Context, o *opened, _ position.Tracker) (*publish.Mark, error) {
	key := req.sequence(o.ledgerOf(o.root))
	tail, err := key.Begin(ctx)
	if err != nil {
		return nil, err
	}

	slot, follows := position.SlotAfter(tail)
	if follows != "" && follows != o.Follows {
		return nil, outcome.Fail(outcome.Locked, nil, stage.Overtaken(o.root.plans[0].To, follows)).
			Because(cause.LostRace)
	}
	o.Sequence, o.Slot, o.Follows = key.Name, slot, follows

	if tail.Mark != nil && req.needsEmpty() {
		if err := req.noteRemoved(ctx, o, tail.Mark.State()); err != nil {
			return nil, err
		}
	}
	if !req.Plan.Overwrite {
		return nil, nil
	}
	return nil, o.checkReplaceable(ctx)
}

// noteRemoved records that the last export is deleted from the directories that someone has emptied.
// Its commit record would otherwise make verify miss its files, and take the new ones for duplicates.
func (req plain) noteRemoved(ctx context.Context, o *opened, last *runstate.State) error {
	if req.Plan.ManyTables() || last.Rows() == 0 {
		return nil
	}

	for i, s := range o.root.plans {
		if s.Rejects || s.File || s.Records != nil {
			continue
		}
		c, err := o.ReadContents(ctx, s, []*runstate.State{last})
		if err != nil {
			return err
		}

		isLast := func(m *publish.Manifest) bool { return m.Run == last.Begun.Run }
		if slices.ContainsFunc(slices.Concat(c.Exports, c.Spent), isLast) {
			continue
		}
		notes := cmp.Or(o.root.manifests[i], o.root.Open[i])
		if err := sinks.PutNote(ctx, notes, stage.ForgottenNote(last.Begun.Run), struct{}{}); err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
	}
	return nil
}

// compare fails r if the command has only finished an earlier run, and so may have left rows unexported.
// A database or command is exempt if the job does not append, because only a retry can have found that run.
func (req plain) compare(_ context.Context, _ *Exporter, r *outcome.Result) {
	src, b := req.Plan.Source, r.State().Begun
	_, changed := req.CompareFiles(b, request.ByContent)
	fail := func(problem, remedy string) {
		r.Failed(outcome.Failf(outcome.NeedsIntervention, nil, "finished the interrupted run %s and %s; %s", r.Run, problem, remedy).
			Because(cause.UnreadSource))
	}

	const ifNew = "if that is new data, run the command again. Use --key to make retries unambiguous"
	remedy := "to export them, run the command again"
	if req.needsEmpty() {
		remedy = "to replace its rows with the current ones, run the command with --overwrite"
	}

	switch {
	case src.Capabilities().Piped:
		fail("did not read the piped input", ifNew)
	case len(changed) > 0 && !req.SameFiles(b, false):
		fail("did not export the files that were added or changed since ("+outcome.Abbreviate(changed)+")", remedy)
	case src.Traits().Fingerprinted:
	case req.needsEmpty() || src.ByRanges:
		r.Warn(message.Notef("earlier_run", "finished the interrupted run, whose rows are as it read them at the time"))
	default:
		fail("did not read the source again", ifNew)
	}
}

// foreseeTables makes the checks of place for the listed tables of a job that has many, and modifies nothing.
func (pl *placer) foreseeTables(ctx context.Context) error {
	req, isPlain := policyOf(pl.req).(plain)
	if !isPlain || !req.needsEmpty() || !req.Plan.ManyTables() {
		return nil
	}

	// The rows of a run that is still committing are no obstacle, because the command would finish it.
	runs, _ := pl.Store.WorkingSet(req.Plan.Name) // Standing reports the error
	if slices.ContainsFunc(runs, func(r runstore.Entry) bool { return r.Open() && r.Committed() }) {
		return nil
	}

	known, err := req.knownCommits(ctx, pl)
	if err != nil {
		return err
	}
	return req.checkTables(ctx, pl, known)
}
