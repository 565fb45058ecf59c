package request

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// Table is one table of a new run. A job without Source.Tables has exactly one. The tables of a job
// with Source.Tables are called its members.
type Table struct {
	// Request has the table's plan, source and log. For a job's only table, it is the job's own.
	*Request
	Name     string           // "" for a job's only table
	Listed   tableset.Table   // the table as the source has listed it
	Record   plan.TableRecord // read from the previous commit, and updated for this run's commit
	Previous *runstate.State  // the member's part of the previous commit, or nil
	Replaced bool             // the next value of Record.Replaced, once the table is exported

	Range  *runstate.Position // what the run reads of its cursor or log; nil if it has neither
	Joins  bool               // the table had no position, or is a member whose cursor was rewound
	Copied bool               // the run reads the rows before its position again
	Input  source.Source      // what the run reads of Source, once the columns are resolved
	Open   []*features.Sink   // its sinks, once they are opened

	// For change capture.
	Copy       plan.TableCopy // what the run does for the table's copy; zero if it needs none
	Unfinished bool           // an earlier run has begun that copy
	Resynced   bool           // --resync has asked for it

	// Migration is what the table's mirrors have to repeat before they take the run's changes.
	Migration migration.Columns

	// Populated has the identities of the sinks that had rows when the position was checked.
	Populated []string

	// HasNewLoss means that checking the position has found an emptied destination, and has added
	// that loss to the position, which must then be committed.
	HasNewLoss bool

	// Claims says how the job comes to own each of the table's mirrors, by the sink's identity.
	Claims map[string]Claim
}

// Claim is a job's ownership of a mirror.
type Claim struct {
	Takeovers int    // how often the mirror has passed from one job to another, including in this run
	TakenFrom string // the job from which this run takes it over, or ""
}

// Member returns the table's name, which is "" for a job's only table.
func (t *Table) Member() string { return t.Name }

// Each calls do for every table as batch.Each does, and reports the failures together. It stops early
// only if a server is unavailable, because each further table would wait for that server too.
func Each[T interface{ Member() string }](ctx context.Context, tables []T, do func(context.Context, T) error) error {
	if len(tables) == 1 && tables[0].Member() == "" {
		return do(ctx, tables[0])
	}

	errs := make([]error, len(tables))
	unavailable := batch.UntilError(ctx, len(tables), batch.Width, func(ctx context.Context, i int) error {
		err := streams.Named(tables[i].Member(), do(ctx, tables[i]))
		if outcome.CodeOf(err) == outcome.Unavailable {
			return outcome.Combine([]error{err})
		}
		errs[i] = err
		return nil
	})
	return outcome.Combine(append(errs, unavailable))
}

// Tables holds the tables of a new run.
type Tables struct {
	Root   *Request           // the request of the job as a whole
	All    []*Table           // the tables that the run exports; nil until they are listed
	Left   []*Table           // the members that the run does not export after all
	Absent []plan.TableRecord // the tables that are postponed, or that the job no longer finds or selects

	// Dropped has the sinks of the tables that have just disappeared from the source.
	Dropped []plan.Sink

	// Previous is the previous commit, or nil.
	Previous *runstate.State

	// Known has the records of the previous commit, by Name.
	Known map[string]plan.TableRecord

	// SourceHolds reports whether the source table is known to still have a bad value, so that a
	// copy would fail too. It is nil unless the job reads a log of changes.
	SourceHolds func(*Table, *format.DataError) bool

	masks   tableset.Masks
	parents map[string]string // see partitionParents
}

// TablesOf returns the tables of a new run, which are not listed yet. Their Root is a copy of req,
// so the run may change its plan and source.
func TablesOf(req *Request) *Tables { return &Tables{Root: new(*req)} }

// List finds the job's tables and plans each, replacing any earlier listing. records and last are
// the table records and the state of the previous commit, and may be nil.
func (ts *Tables) List(ctx context.Context, records []plan.TableRecord, last *runstate.State) error {
	req := ts.Root
	*ts = Tables{Root: req, Previous: last, Known: map[string]plan.TableRecord{}, SourceHolds: ts.SourceHolds}
	for _, r := range records {
		ts.Known[r.Table] = r
	}

	if !req.Plan.ManyTables() {
		ts.All = []*Table{{Request: req}}
		return nil
	}

	src, ok := req.Source.(tableset.Source)
	if !ok {
		return outcome.Failf(outcome.Usage, nil, "the %s source cannot export many tables; use --from-table", req.Plan.Source.Connector).
			Because(cause.UnsupportedMode)
	}

	done := stall.Wait(ctx, "list the tables of source", req.Plan.Source.Path)
	listing, err := src.List(ctx)
	done()
	if err != nil {
		return outcome.SourceFailure(err)
	}

	listing.Tables = ts.withoutWorkTables(listing.Tables)
	return ts.plan(listing, last)
}

// withoutWorkTables leaves out the work tables of online migrations, if the job skips those. A table
// that the job already has is never one, because its copy would silently become stale.
func (ts *Tables) withoutWorkTables(listed []tableset.Table) (kept []tableset.Table) {
	var skipped []string
	for _, t := range listed {
		_, isKnown := ts.Known[t.Ref]
		if t.IsWorkTable && ts.Root.Plan.Source.SkipWorkTables && !isKnown {
			skipped = append(skipped, t.Ref)
		} else {
			kept = append(kept, t)
		}
	}

	if len(skipped) > 0 {
		message.Notef("work_table", "left out %s, named like the work tables of gh-ost or pt-online-schema-change", outcome.Abbreviate(skipped)).
			WithFix("to include such tables, use %s", advice.Flags("--set source.skip_work_tables=false")).
			Log(ts.Root.Log)
	}
	return kept
}

// plan gives each listed table its plan and its record, and fills in All, Absent and Dropped. last
// is the previous commit, or nil.
func (ts *Tables) plan(listing tableset.Listing, last *runstate.State) error {
	req := ts.Root

	// A table that has been postponed ever since it appeared was never exported, so it counts as
	// new.
	exported := maps.Clone(ts.Known)
	maps.DeleteFunc(exported, func(_ string, r plan.TableRecord) bool { return r.Postponed != nil && r.Postponed.New })

	var views map[string]*runstate.State
	if last != nil {
		views = history.Views(last)
	}

	ts.masks = tableset.MatchMasks(req.Plan, listing.Tables, tableset.MaskHistory{Tables: ts.Known, Commit: last})
	listing.Warnings = slices.Concat(listing.Warnings, ts.masks.Warnings)

	planner := tableset.Planner{
		Plan:     req.Plan,
		Key:      req.Key,
		Run:      req.Run,
		Backend:  req.Catalog.Backend,
		Records:  exported,
		Previous: views,
		Masks:    ts.masks,
		Copies:   req.Exceptions.Copies,
	}
	planned := planner.PlanTables(listing)

	postponed, err := ts.postpone(&planned)
	if err != nil {
		return err
	}
	if err := req.reviewSelection(planned, listing, slices.Collect(maps.Values(exported))); err != nil {
		return err
	}

	req.transferRecords(planner, listing, planned.Tables, exported)
	for _, p := range planned.Tables {
		ts.All = append(ts.All, req.member(p, exported[p.Table.Ref], views[p.Table.Ref]))
	}

	// The records that remain after this loop belong to tables that are no longer listed.
	for _, t := range listing.Tables {
		delete(exported, t.Ref)
	}
	ts.parents = partitionParents(ts.Known, listing)
	ts.Absent = append(ts.markAbsent(planner, exported, listing), postponed...)

	return nil
}

// member builds the Table for one of many tables. The receiver is a copy of the job's request, and
// becomes the table's own request. record and previous come from the previous commit, and are zero
// for a new table.
func (req Request) member(p tableset.Request, record plan.TableRecord, previous *runstate.State) *Table {
	env := *req.Env
	env.Log = env.Log.With("table", p.Table.Ref)
	req.Env = &env
	req.Plan = p.Plan
	req.Source = nil

	record = identify(record, p.Table)
	record.Postponed = nil
	record.RenamedTo = ""

	// A table that returns with a cursor position stays marked as missing until that position has
	// been checked.
	hasCursorPosition := IsFollowed(record) && p.Plan.Source.Cursor != nil
	if !hasCursorPosition {
		record.Missing = ""
	}

	return &Table{Request: &req, Name: p.Table.Ref, Listed: p.Table, Record: record, Previous: previous, Replaced: p.Replaced}
}

// Members returns a copy of All for a job of many tables, and no tables for a single-table job.
func (ts *Tables) Members() []*Table {
	return slices.DeleteFunc(slices.Clone(ts.All), func(t *Table) bool { return t.Name == "" })
}

// Of returns the table that an error concerns, or nil. The error may name the table or one of its
// destinations. In a single-table job, every error concerns that table.
func (ts *Tables) Of(err error) *Table {
	e, attributed := errors.AsType[*tablename.Error](err)
	for _, t := range ts.All {
		if t.Name == "" {
			return t
		}

		isAt := func(s plan.Sink) bool { return s.To == e.Table }
		if attributed && (t.Name == e.Table || slices.ContainsFunc(t.Plan.Sinks, isAt)) {
			return t
		}
	}
	return nil
}

// LeaveOut removes tables from the run. The commit still passes their records on.
func (ts *Tables) LeaveOut(unwanted func(*Table) bool) {
	ts.All = slices.DeleteFunc(ts.All, func(t *Table) bool {
		left := unwanted(t)
		if left && t.Name != "" {
			ts.Left = append(ts.Left, t)
		}
		return left
	})
}

// Records returns the records that the run's commit passes on to the next one, sorted by table.
// There is one for every member that the job has had.
func (ts *Tables) Records() []plan.TableRecord {
	records := slices.Clone(ts.Absent)
	for _, t := range slices.Concat(ts.Members(), ts.Left) {
		records = append(records, t.Record)
	}
	for i, r := range records {
		records[i].Masked = ts.masks.Records[r.Table]
		records[i].PartitionOf = ts.parents[r.ID]
	}

	slices.SortFunc(records, byTable)
	return records
}

func byTable(a, b plan.TableRecord) int { return cmp.Compare(a.Table, b.Table) }

// TakeSnapshot locks the members, and gives each its source. A job's only table has its source already.
func (ts *Tables) TakeSnapshot(ctx context.Context) error {
	if len(ts.Members()) == 0 {
		return nil
	}

	defer stall.Wait(ctx, "lock the tables and take a snapshot of source", ts.Root.Plan.Source.Path)()
	if err := ts.Begin(ctx, ts.Root.Source.(tableset.Source)); err != nil {
		return outcome.SourceFailure(err)
	}
	return nil
}

// TakeSnapshotNow takes a snapshot like TakeSnapshot, but does not wait for the lag of the tables'
// cursors.
func (ts *Tables) TakeSnapshotNow(ctx context.Context) error {
	// Replace each cursor with one that has no lag, until this function returns.
	for _, t := range ts.All {
		if c := t.Plan.Source.Cursor; c != nil {
			t.Plan.Source.Cursor = &plan.Cursor{Column: c.Column, Zone: c.Zone}
			defer func() { t.Plan.Source.Cursor = c }()
		}
	}
	return ts.TakeSnapshot(ctx)
}

// Begin gives each table its source from a snapshot of src.
func (ts *Tables) Begin(ctx context.Context, src tableset.Source) error {
	var requests []tableset.Request
	for _, t := range ts.All {
		r := tableset.Request{Table: t.Listed, Plan: t.Expanded()}
		if t.Record.Position != nil && r.Plan.Source.Cursor != nil {
			r.Low = t.Record.Position.High
		}
		requests = append(requests, r)
	}

	sources, err := src.Begin(ctx, requests, ts.Root.Log)
	for i, own := range sources {
		ts.All[i].Source = own
	}
	return err
}

// IsFollowed reports whether a member has a position that covers some of its rows.
func IsFollowed(r plan.TableRecord) bool { return r.Position != nil && r.Position.High != "" }
