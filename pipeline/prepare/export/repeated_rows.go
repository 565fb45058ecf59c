package export

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runindex"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A key's commit records show only whether that key was exported. This file keeps a new key from adding
// rows that its destination has received in another way.

// checkNewKey fails if a new key would repeat a plain export of its selection, or a file that a recent
// export has read. ledger has the open destinations. --mode append and --again ask for such rows.
func (d draft) checkNewKey(ctx context.Context, at placement, ledger *history.Ledger) error {
	req, p := at.req, at.req.Plan
	if !p.FailExisting || req.Again > 0 || !anyTableSink(p, plan.Sink.AddsRows) || len(ledger.Open) == 0 {
		return nil
	}

	if err := d.checkPlainExport(ctx, req, ledger); err != nil {
		return err
	}

	sink := slices.IndexFunc(ledger.Plans, p.MixesKeys)
	if sink < 0 || len(req.Files()) == 0 {
		return nil
	}

	lastRead := map[string]runstate.Token{} // by the path of a file
	for s, err := range d.recentCommits(ctx, at, ledger, sink) {
		if err != nil {
			return outcome.DestinationFailure(ledger.Plans[sink].To, err)
		}
		if !history.Wrote(s.Begun, ledger.Open[sink]) {
			continue
		}

		for _, split := range s.Begun.Splits {
			lastRead[split.Part] = max(lastRead[split.Part], s.Begun.Export())
		}
		files := d.repeatedFiles(ctx, req, s, lastRead)
		if err := checkRepeatedFiles(ctx, req, ledger, sink, s.Begun, files); err != nil {
			return err
		}
	}
	return nil
}

// checkPlainExport fails if the destinations have, or are about to get, a plain export of the request's rows.
func (d draft) checkPlainExport(ctx context.Context, req *request.Request, ledger *history.Ledger) error {
	p := req.Plan
	mark, err := ledger.LastCommit(ctx, ledger.PlainKey(p))
	if mark == nil || err != nil || !overlaps(req, describeRun(mark.State().Begun)) {
		return err
	}

	s := mark.State()
	id := s.Begun.Export()
	if p.Overwrite && !p.AppendsRows() && slices.Contains(p.Owns, string(id)) {
		return nil
	}

	to, err := d.findRowsOf(ctx, ledger, s)
	if to == "" || err != nil {
		return err
	}

	var offers string
	if !p.AppendsRows() {
		command := req.OverwriteKeyCommand(p, req.Key, shell.Format("--owns %s", id))
		offers = fmt.Sprintf("\n  to replace, which deletes that export's files: `%s`", command)
	}
	problem := fmt.Sprintf("%s already has an export of this source without a key (run %s)", to, id)
	return occupied(problem, offers+offerAppend(req))
}

// findRowsOf returns a destination that has the rows of a commit, or is about to get them, or "".
func (d draft) findRowsOf(ctx context.Context, ledger *history.Ledger, s *runstate.State) (string, error) {
	presence, err := ledger.Presence(ctx, s)
	if err != nil {
		return "", outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	if presence.Interrupted && len(presence.Losses) == 0 {
		return ledger.Plans[0].To, nil
	}

	destinations := ledger.Plans
	if b := s.Begun; len(b.Streams) > 0 {
		p, _ := plan.Decode(b.Plan) // reading the commit record has checked it
		destinations = nil
		for _, stream := range b.Streams {
			table, _ := plan.Decode(stream.Plan)
			destinations = append(destinations, table.WithConnections(p).RowSinks()...)
		}
	}

	for _, sink := range destinations {
		if sink.File || sink.Upserts() {
			continue
		}
		c, err := d.ReadContents(ctx, sink, []*runstate.State{s})
		hasRows := slices.ContainsFunc(c.Exports, func(m *publish.Manifest) bool { return m.ExportID() == s.Begun.Export() })
		if hasRows || err != nil {
			return sink.To, err
		}
	}
	return "", nil
}

// recentCommits returns the job's latest commits, and those of any job at a sink that may have read one of
// the request's files.
//
// The latter take a listing of the manifests, which grows with every run. A job therefore stops asking
// once it has a history. An option that changes the generated name starts a job without one.
func (d draft) recentCommits(ctx context.Context, at placement, ledger *history.Ledger, sink int) iter.Seq2[*runstate.State, error] {
	return func(yield func(*runstate.State, error) bool) {
		name := at.req.Plan.Name
		runs, _ := d.Store.WorkingSet(name) // beginning the run reports the error
		var known []runstate.Token
		for _, r := range slices.Backward(d.Store.WithCommit(runs, at.Previous)) {
			if !r.Committed() {
				continue
			}
			known = append(known, r.Run)
			if !yield(r.View.State, nil) {
				return
			}
		}
		if d.index.Last.Number > runindex.Threshold || d.Store.HasManyRuns(name) {
			return
		}

		for m, err := range ledger.ExportsAfter(ctx, sink, "", known...) {
			var commit *runstate.State
			if err == nil {
				commit, err = d.commitOf(ctx, at.req, ledger, m)
			}
			if (commit != nil || err != nil) && !yield(commit, err) {
				return
			}
		}
	}
}

// commitOf returns the commit of a manifest from the state or, if it has read one of the request's
// files, from the destination. It returns nil if there is none.
func (d draft) commitOf(ctx context.Context, req *request.Request, ledger *history.Ledger, m *publish.Manifest) (*runstate.State, error) {
	if r := d.Store.Entry(m.Job, m.Run); r.Committed() {
		return r.View.State, nil
	}
	if !overlaps(req, history.Describe(m)) {
		return nil, nil
	}

	commits, err := ledger.Commits(ctx)
	return commits[m.Run], err
}

// checkRepeatedFiles fails if a sink has the rows that the run b has read from some of the request's files.
func checkRepeatedFiles(ctx context.Context, req *request.Request, ledger *history.Ledger, sink int, b *runstate.Begun, files []string) error {
	isClaimed := req.Plan.Overwrite && slices.Contains(req.Plan.Owns, string(b.Export()))
	if len(files) == 0 || isClaimed {
		return nil
	}

	has, err := ledger.Has(ctx, sink, b.Run)
	if !has || err != nil {
		return err
	}

	earlier := "run " + string(b.Export())
	if b.Key != "" {
		earlier = fmt.Sprintf("key %q (%s)", b.Key, earlier)
	}
	problem := fmt.Sprintf("%s already has the rows of %s, which had the same content in %s", ledger.Plans[sink].To, outcome.Abbreviate(files), earlier)
	return occupied(problem, fmt.Sprintf("\n  if it should have been replaced: repeat this command once the new file has arrived"+
		"\n  to add its rows a second time: `%s`", req.RunCommand(nil, "--key %s --again 1", req.Key)))
}

// repeatedFiles returns the request's files of which a commit of another key has read the same rows. Such
// a file has the same content and modification time, even if it was renamed. The content alone counts
// unless a later export has read the path, because a small file may well return to an earlier value.
func (d draft) repeatedFiles(ctx context.Context, req *request.Request, s *runstate.State, lastRead map[string]runstate.Token) (files []string) {
	b := s.Begun
	if b.Key == req.Key || s.Totals().Rows == 0 {
		return nil
	}

	hasRecords := map[string]bool{}
	for _, split := range b.Splits {
		hasRecords[split.Part] = hasRecords[split.Part] || split.From != split.To
	}

	type content struct {
		bytes int64
		ends  [2]string
	}
	read := map[content][]source.File{}
	for _, f := range req.Inventory().Files(b.Source) {
		if hasRecords[f.Path] {
			read[content{f.Bytes, f.Ends}] = append(read[content{f.Bytes, f.Ends}], f)
		}
	}

	// These take requests, so they are asked only about a file that looks the same.
	isIntact := sync.OnceValue(func() bool { return !b.Continues() && d.sourceIntact(ctx, s) })
	hasLostFile := sync.OnceValue(func() bool { return !d.Runner.FilesExist(ctx, req.Compare(b).Plan, b) })

	for _, f := range req.Files() {
		isRepeated := slices.ContainsFunc(read[content{f.Bytes, f.Ends}], func(old source.File) bool {
			sameTime := old.ModTime.Equal(f.ModTime)
			if old.Path != f.Path {
				return sameTime && hasLostFile()
			}
			return sameTime && old.Version == f.Version || lastRead[f.Path] == b.Export() && isIntact()
		})
		if isRepeated {
			files = append(files, f.Path)
		}
	}

	if len(files) == 0 || !run.Ownership(req.Plan, b).SameRows() || !req.SameDates(b) {
		return nil
	}
	return files
}
