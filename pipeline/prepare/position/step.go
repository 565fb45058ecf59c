package position

import (
	"cmp"
	"context"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A run is placed in three stages, each of which returns a value. A search finds the job's Start, a
// Tracker takes a Step from there, and Job.place combines the two into the run's Placement.

// Start is a job's position, and the slot in which the next run commits.
type Start struct {
	At       history.Position
	Previous *runstate.State // the job's latest commit, according to the destinations

	// The next run commits in the numbered Slot of Sequence, the job's series of commit records,
	// after the run Follows. See runstate.Begun.
	Sequence string
	Slot     int
	Follows  runstate.Token

	Changed  bool // the position must be committed even without new data
	Partial  bool // the previous commit has lost staged data
	Inherits bool // a job that copies all tables again has found earlier commits of its source

	own    sequence       // the job's sequence, as the search found it
	access *access.Access // the previous commit's database access, for a run that does not ask the source
}

// Step is what a run reads, and the position that it reaches.
type Step struct {
	// Request is the Root of Tables. Its plan and source are restricted to what the run reads.
	*request.Request
	Tables *request.Tables
	To     history.Position // the position after the run

	Found   bool // there is data to read
	Changed bool // To must be committed even without data
	Open    bool // To.High is known only after reading

	Low     string                // the value of the cursor or log after which the run reads
	Added   []runstate.SourceFile // the files that the run adds to the position
	History plan.History          // what the commit records besides To

	// These fields are copied to the Placement, which documents them.
	Supersedes []runstate.Superseded
	Continues  bool
	Narrow     Narrower
}

// Narrower removes from a source's splits what a run must not read.
type Narrower func(context.Context, source.Source, []runstate.Split) ([]runstate.Split, error)

// Stay returns the step that keeps the job at its position.
func (j *Job) Stay(from Start) Step {
	tables := request.TablesOf(&j.Request)
	tables.Root.Plan.Source.Access = cmp.Or(from.access, j.Plan.Source.Access)
	return Step{
		Request: tables.Root,
		Tables:  tables,
		To:      from.At,
		Changed: from.Changed,
		History: plan.History{Losses: from.At.Losses},
	}
}

// readNothing turns a step into one that reads no data, and only commits a position. previous is
// the job's last commit, or nil.
func (j *Job) readNothing(ctx context.Context, step *Step, previous *runstate.State) error {
	p := &step.Plan
	p.OnEmpty = plan.EmptySkip
	p.MinRows = 0
	p.ExpectRows = nil
	p.CommitCheckpoints = false

	// Carry the inferred columns over, because the next run compares its columns with this run's.
	if previous != nil && p.Infer {
		then, _ := plan.Decode(previous.Begun.Plan) // the plan was validated when its commit record was read
		p.Columns = then.Columns
		p.Types = then.Types
		p.Resolved = then.Resolved
		p.Source.Detected = then.Source.Detected
	}

	if !p.Source.Traits().Files {
		return nil
	}
	return j.readFiles(ctx, step, nil)
}

// Placement is the place of a new run in its job's history. Only an incremental run has a Position.
type Placement struct {
	// Tables has the run's request as its Root. They are not listed yet, unless a tracker has done that.
	Tables *request.Tables

	// These fields go into the run's first journal record. See runstate.Begun.
	Sequence   string
	Slot       int
	Follows    runstate.Token
	Position   *runstate.Position
	Supersedes []runstate.Superseded // the earlier output that the run replaces

	History  plan.History
	Previous *runstate.State // the job's latest commit, according to the destinations
	Empty    bool            // the run reads nothing, and only commits a position

	// Continues means that the run is a later range of a load, whose first range has already logged
	// the warnings.
	Continues bool
	Narrow    Narrower // optional

	lastInState *runstate.Begun // the state's latest commit in Sequence, or nil
}

// Unplaced returns the placement of a run that follows no other.
func Unplaced(req *request.Request) Placement { return Placement{Tables: request.TablesOf(req)} }

// SlotAfter returns the first free slot of a sequence that ends at tail, and the run of the
// sequence's last commit, or "" if it has none.
func SlotAfter(tail publish.Tail) (slot int, follows runstate.Token) {
	if tail.Mark != nil {
		follows = tail.Mark.Run
	}
	return tail.Next, follows
}

// place returns the placement of a run that takes a step. It converts the step's position to the
// form in which the commit record stores it.
func (j *Job) place(from Start, step Step) Placement {
	to, h := step.To, step.History
	h.Partial = to.Partial
	h.LastRows = to.LastRows
	h.Tables = to.Tables
	h.Log = to.Log
	h.Unfinished = to.Unfinished

	p := &runstate.Position{
		Start:  to.Start,
		Cursor: to.Cursor,
		Low:    step.Low,
		High:   to.High,
		Open:   step.Open,
		Total:  len(to.Files),
		Files:  step.Added,
	}

	// A position of files consists of the files in all commits since the slot Base. A commit lists
	// only the files that it adds, unless it has no commit to build on and so becomes the base.
	if to.Cursor == "" {
		if to.Last != nil {
			p.Base = to.Last.Begun.Position.Base
		} else {
			p.Base = from.Slot
			p.Files = history.SortedFiles(to.Files)
		}
	}

	return Placement{
		Tables:      step.Tables,
		Sequence:    from.Sequence,
		Slot:        from.Slot,
		Follows:     from.Follows,
		Position:    p,
		Supersedes:  step.Supersedes,
		History:     h,
		Previous:    from.Previous,
		Empty:       !step.Found,
		Continues:   step.Continues,
		Narrow:      step.Narrow,
		lastInState: j.lastInState[from.Sequence],
	}
}
