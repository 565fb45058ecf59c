package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/multiset"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/readback"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// replayBytes is how many bytes of the source go into each temporary file of a comparison.
const replayBytes = 64 << 20

// checkedRows, in VerifiedExport.Checked, means that every row was compared with the source.
const checkedRows = "source rows"

// restored completes a plan from a commit record with the texts of the job, or of the run's journal.
// The survey lacks that journal if the run is another job's.
func (v *verifier) restored(p plan.Plan, b *runstate.Begun) plan.Plan {
	p = v.Sinks.Restore(p)
	if !p.IsRedacted() {
		return p
	}

	journal := v.Store.Entry(b.Job, b.Run)
	if journal.Err != nil || journal.View.State == nil {
		return p
	}
	complete, err := outcome.PlanOf(journal.View.State)
	if err != nil {
		return p
	}
	return p.RestoredFrom(complete)
}

// planFor returns the plan that an export ran with, or else the job file's, and the index of the
// site among its sinks. The index is -1 if there is no plan.
func (v *verifier) planFor(x *exportCheck) (plan.Plan, int) {
	m := x.last()
	if state, i := x.site.Commit(m.Run); state != nil {
		if p, err := outcome.PlanOf(state); err == nil && i < len(p.Sinks) {
			return v.restored(p, state.Begun), i
		}
	}

	if history.OfTables(m) { // only the format matters, since the source cannot be read again
		sink, ok := cmp.Or(x.site.Root(m.Run), x.site).TableSink()
		if !ok || !x.hasExtension(sink.Ext) {
			return plan.Plan{}, -1
		}
		return plan.Plan{Infer: true, Sinks: []plan.Sink{sink}}, 0
	}

	if v.Plan == nil || !x.hasExtension(x.site.Ext) {
		return plan.Plan{}, -1
	}
	p := v.Plan.Of(x.Run)

	// Without a select, the manifest's columns are the source's. With one, they are inferred again.
	if p.Infer && p.Select == "" {
		p.Columns = m.Columns
		p.Resolved.Deferred = m.DeferredColumns
		for _, c := range m.Columns {
			if p.AddColumns && p.Source.Format != "" {
				p.Resolved.Optional = append(p.Resolved.Optional, c.Name)
			}
		}
	}

	p.Sinks = append([]plan.Sink{x.site.Sink}, p.Sinks...)
	return p, 0
}

// hasExtension reports whether a sink with the given extension can have written the export's files.
func (x *exportCheck) hasExtension(ext string) bool {
	return len(x.artifacts) == 0 || strings.HasSuffix(x.artifacts[0].Name, ext)
}

// replay is an export's source, opened to be staged again at one sink.
type replay struct {
	task.Config
	head []byte // the header that passthrough writes to each file
}

// replayPlan returns the plan that reads an export's source again. Its first sink is the export's
// site, and the only other one is for rejects.
func (v *verifier) replayPlan(x *exportCheck) (plan.Plan, error) {
	m := x.last()
	p, i := v.planFor(x)
	switch {
	case i >= 0 && !p.Source.Traits().Rereadable:
		return plan.Plan{}, source.ErrNotReplayable
	case m.Export != "" && !m.Final:
		return plan.Plan{}, errors.New("the export is incomplete")
	case i >= 0 && v.Plan != nil:
		p.Source.Reach = v.Plan.Source.Reach
		p.Source.PGP = cmp.Or(v.Plan.Source.PGP, p.Source.PGP)
	}

	// An address that only the destination supplies is never opened with our credentials.
	_, journaled := v.Journaled[m.Run]
	server := location.Server(p.Source.Path)
	inJobFile := v.Plan != nil && location.Server(v.Plan.Source.Path) == server
	trusted := journaled || server == "" || inJobFile
	if i < 0 || !trusted {
		return plan.Plan{}, errors.New("its settings are unknown; pass the job file")
	}

	sink := p.Sinks[i]
	sink.File = false
	sink.MaxFileBytes = 0
	sink.Ext = strings.TrimSuffix(sink.Ext, pgp.Extension) // the expected files are not encrypted
	p.OtherSinks = p.RowSinks()
	rejects := slices.DeleteFunc(p.Sinks, func(s plan.Sink) bool { return !s.Rejects })
	p.Sinks = append([]plan.Sink{sink}, rejects...)

	p.CommitCheckpoints = false
	p.Checkpoint = plan.Checkpoint{Bytes: replayBytes}
	p.MaxRejects = math.MaxInt64
	p.Vars = p.RunVars(m.Key, x.Run)
	return v.WithEnv(p)
}

// openReplay opens an export's source: as the run recorded it if possible, or else as it is now.
func (v *verifier) openReplay(ctx context.Context, x *exportCheck) (*replay, error) {
	p, err := v.replayPlan(x)
	if err != nil {
		return nil, err
	}

	r := &replay{Config: task.Config{Plan: p, Verifying: true, Attempt: 1, Workers: v.Workers, Now: v.Retry.Now, Warn: func(...message.Message) {},
		Progress: func(_ int, bytes, _ int64) { v.Activity.Advance(bytes) }}}
	r.Run, err = runstate.NewToken(v.Retry.Now(), v.Random)
	if err != nil {
		return nil, err
	}

	if state := v.Commits[x.last().Run]; state != nil {
		r.Splits = state.Begun.Splits
		p.Source.ReadsArchive = true
		r.Source, err = v.Catalog.Sources().Reopen(ctx, p, state.Begun.Source, r.Splits, state.Staged())
	}

	// A source whose files have changed may still have the same rows.
	canFindAgain := err == nil || errors.Is(err, source.ErrChanged)
	if r.Source == nil && canFindAgain {
		err = v.findSource(ctx, x, r, err)
	}
	if err != nil {
		return nil, err
	}

	passthrough := r.Plan.Copied || len(r.Plan.Columns) == 0
	if passthrough {
		r.head, err = r.Source.Head(ctx)
	}
	return r, err
}

// findSource opens the current version of an export's source files for a replay. changed is the error
// that says how they differ from the recorded ones, or nil if there is no record.
func (v *verifier) findSource(ctx context.Context, x *exportCheck, r *replay, changed error) (err error) {
	// The manifests of the first release list no files, so a nil list matches the glob again. An
	// incremental run without a list has read no files.
	m := x.last()
	r.Plan.Source.Only = m.Sources
	if m.Position != "" && m.Sources == nil {
		r.Plan.Source.Only = []string{}
	}

	r.Source, _, err = v.Catalog.Sources().Find(ctx, r.Plan)
	mayHaveMoved := changed != nil || errors.Is(err, fs.ErrNotExist)
	if mayHaveMoved && v.followMove(ctx, x, r) {
		r.Source, _, err = v.Catalog.Sources().Find(ctx, r.Plan)
	} else if changed != nil {
		v.note("%v", changed)
	}
	if err != nil {
		return err
	}

	if r.Plan.Infer && len(r.Plan.Columns) == 0 {
		fresh := &schema.Resolver{Scanner: v.Scanner, Runs: []runstore.Entry{}, MasksAreFitted: true} // later runs must not affect the columns
		r.Plan, r.Source, err = fresh.Resolve(ctx, r.Plan, r.Source)
		if err != nil {
			return err
		}
	}

	r.Splits, err = r.Source.Split(ctx)
	return err
}

// restage passes an export's source through the data path again, compares the row counts, and then
// calls compare. open returns the sink that receives the rows. It may write to the temporary directory
// dir, which exists until compare returns.
func (v *verifier) restage(ctx context.Context, x *exportCheck, open func(r *replay, dir string) (*features.Sink, error), compare func(*replay, []runstate.Handle) error) error {
	r, err := v.openReplay(ctx, x)
	if err != nil {
		return fmt.Errorf("cannot compare with the source: %w", err)
	}

	dir, err := os.MkdirTemp("", "clinkctl-verify-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	to, err := open(r, dir)
	if err != nil {
		return err
	}
	n := len(r.Plan.Sinks)
	r.Sinks = []*features.Sink{run.WithoutAbort(to), run.Discarding()}[:n] // rejects are dropped

	var handles []runstate.Handle
	var rows, rejected int64
	r.Emit = func(u runstate.Unit) error {
		rows += u.Rows
		rejected += u.Rejected
		handles = append(handles, slices.DeleteFunc(u.Handles, func(h runstate.Handle) bool { return h.Name == "" })...)
		return nil
	}
	if err := readAll(ctx, r.Config, v.Activity, "reading the source of run "+string(x.Run)); err != nil {
		return fmt.Errorf("read the source: %w", err)
	}

	var wasRejected int64
	for _, m := range x.manifests {
		wasRejected += m.Rejected
	}

	// A replay does not try its rows against the table's constraints, so it keeps those that the
	// table refused. Which ones they were is unknown, so only the counts can be compared.
	refused := wasRejected - rejected
	if r.Plan.RejectsViolations() && refused > 0 && rows-refused == x.Rows {
		v.note("the table's constraints refused %s of run %s, which cannot be repeated; only the number of source records was compared, not the rows", outcome.Count(refused, "row", "rows"), x.Run)
		x.Checked = append(x.Checked, "source row count")
		return nil
	}

	if rows != x.Rows || rejected != wasRejected {
		v.fail(foundMismatch, x, "", "the source yields %s and %d rejected, but the manifest has %d and %d", outcome.Count(rows, "row", "rows"), rejected, x.Rows, wasRejected)
	}
	return compare(r, handles)
}

// readAll stages all splits in order.
func readAll(ctx context.Context, cfg task.Config, activity *history.Activity, step string) error {
	var ranges []runstate.Range
	for i, s := range cfg.Splits {
		if s.To == runstate.Unknown {
			s.To = runstate.Endless
		}
		if s.From < s.To {
			ranges = append(ranges, runstate.Range{Split: i, From: s.From, To: s.To, End: true})
		}
	}

	activity.Begin(step, (&streams.Stream{Source: cfg.Source}).Size(ranges))
	return task.Run(ctx, cfg, []task.Assignment{{Checkpoint: 1, Ranges: ranges}})
}

// compareFiles writes the source in the sink's format and reads it back as the published files were.
func (v *verifier) compareFiles(ctx context.Context, x *exportCheck, how readback.File, rows *multiset.Diff) error {
	open := func(r *replay, dir string) (*features.Sink, error) {
		w, _ := how.Format.(format.Writer)
		if x.site.Records == nil {
			w, _ = v.Sinks.Writer(r.Plan.Sinks[0]) // nil is reported below
		}
		// These files are read once. They need not be small, and may have more rows than a workbook holds.
		if published, ok := w.(interface{ Temporary() format.Writer }); ok {
			w = published.Temporary()
		}
		if w == nil {
			return nil, errors.New("this version of clinkctl cannot write the export's format")
		}
		return (&features.Sink{Bytes: expectedFiles{dir, how, rows}}).Formatted(w, r.head), nil
	}

	compare := func(*replay, []runstate.Handle) error {
		var diff stage.RowDiff
		diff.Missing, diff.Extra = rows.Result()
		v.judgeRows(x, diff)
		return nil
	}

	return v.restage(ctx, x, open, compare)
}

// expectedFiles is a stage.Bytes that adds each file's rows to a comparison and deletes the file.
type expectedFiles struct {
	dir  string
	how  readback.File
	rows *multiset.Diff
}

func (e expectedFiles) Create(_ context.Context, a runstate.Artifact) (stage.ByteWriter, error) {
	f, err := os.CreateTemp(e.dir, "")
	e.how.Name = a.Name()
	e.how.Row = rowsInto(e.rows, multiset.Expected, a.Name())
	return expectedFile{f, e.how}, err
}

// expectedFile is a temporary file of expectedFiles.
type expectedFile struct {
	*os.File
	how readback.File
}

// Prepare reads the file back, which adds its rows to the comparison, and deletes it.
func (f expectedFile) Prepare(ctx context.Context, _ int64, _ string) (h runstate.Handle, err error) {
	if h.Bytes, err = f.Seek(0, io.SeekCurrent); err != nil {
		return h, err
	}

	f.how.Reader = io.NewSectionReader(f, 0, h.Bytes)
	f.how.Size = h.Bytes
	r, err := f.how.Read(ctx)
	if err = cmp.Or(err, r.Invalid); err != nil {
		return h, err
	}
	return h, f.Discard(ctx)
}

func (f expectedFile) Discard(context.Context) error {
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// compareRecords spools the source again for the sink to compare. If the sink cannot, only the
// number of rows is compared.
func (v *verifier) compareRecords(ctx context.Context, x *exportCheck) error {
	var sink *features.Sink
	defer func() { _ = sinks.CloseAll([]*features.Sink{sink}) }() // it has staged only temporary files

	open := func(r *replay, dir string) (*features.Sink, error) {
		at := x.site.At
		at.Spool = dir
		at.Shape = r.Plan.Sinks[0].Shape // the mode decides whether the sink can compare
		opened, err := v.Sinks.Open(ctx, at, false)
		if err != nil {
			return nil, err
		}
		sink = opened

		if sink.RowComparer == nil {
			return run.Discarding(), nil
		}
		return sink, nil
	}

	compare := func(r *replay, expected []runstate.Handle) error {
		comparer := sink.RowComparer
		schema, err := r.Plan.Schema()
		if comparer == nil || err != nil || r.Plan.Sinks[0].Records.Replaces { // the rows of a replace have no key
			x.Checked = append(x.Checked, "source row count")
			return err
		}

		var published []string
		for _, a := range x.artifacts {
			published = append(published, a.Name)
		}
		v.Activity.Begin("comparing the rows in "+x.To, 0)
		diff, err := comparer.CompareRows(ctx, schema, published, expected)
		if err == nil {
			v.judgeRows(x, diff)
		}
		return err
	}

	return v.restage(ctx, x, open, compare)
}

// judgeRows reports the differences between an export's rows and those of its source.
func (v *verifier) judgeRows(x *exportCheck, diff stage.RowDiff) {
	var parts []string
	count := func(n int64, what string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, what))
		}
	}
	count(diff.Missing, "missing")
	count(diff.Altered, "altered")
	count(diff.Extra, "unexpected")

	if len(parts) > 0 && diff.Mutable && !x.latest {
		v.note("rows of run %s differ from its source, but later runs may have changed them", x.Run)
		return
	}

	x.Checked = append(x.Checked, checkedRows)
	if len(diff.Examples) > 0 {
		parts = append(parts, "such as "+strings.Join(diff.Examples, "; "))
	}
	if len(parts) > 0 {
		v.fail(foundMismatch, x, "", "the rows differ from the source: at least %s", strings.Join(parts, ", "))
	}
}
