package export

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/edits"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// A command publishes only what it asks for. An interrupted run that it does not describe, according to
// package edits, is unwanted. This file chooses what happens to such a run, and set_aside.go does it.

// Action is what a command does with an interrupted run.
type Action string

// The actions. Scripts read these values in the output of plan.
const (
	Finish   Action = "finish"
	Discard  Action = "discard"   // abort it, because the command takes its place or it can never commit
	Leave    Action = "leave"     // keep it for a command that describes or names it
	TakeBack Action = "take_back" // retract its decision if no table has its writes, and finish it otherwise
	Refuse   Action = "refuse"    // fail, because the command would take its place and lose its rows
)

// situation is what chooseAction needs to know about an unwanted run.
type situation struct {
	decided     bool
	onlyTables  bool // no destination is a directory
	hopeless    bool // see isHopeless
	hadBadRow   bool // it has stopped at a bad row, which the changed job is taken to answer
	otherKey    bool // it belongs to a key that the command does not export
	replaced    bool // the command exports the same key or position to the same destinations
	partialKey  bool // earlier checkpoints have published a part of its key
	onlyCopy    bool // its staged rows may exist nowhere else
	overwriting bool // the command has --overwrite, which asks to replace whatever the key has
}

// chooseAction chooses what to do with an unwanted run. It is a pure function.
func chooseAction(s situation) Action {
	switch {
	case s.decided && s.onlyTables:
		return TakeBack
	case s.decided:
		return Finish
	case s.hopeless && s.otherKey:
		return Finish // which aborts it, and reports that its key has failed
	case s.hopeless, s.hadBadRow:
		return Discard
	case !s.replaced:
		return Leave
	case (s.partialKey || s.onlyCopy) && !s.overwriting:
		return Refuse
	}
	return Discard
}

// situationOf describes an unwanted run, whose plan is p.
func (c *command) situationOf(ctx context.Context, s *runstate.State, p plan.Plan) situation {
	b := s.Begun
	at := situation{
		decided:     s.Decision == runstate.Commit,
		onlyTables:  run.MayTakeBack(p),
		hopeless:    isHopeless(p, s),
		hadBadRow:   p.Source.ByRanges && c.Store.HadBadRow(b),
		otherKey:    b.Key != "" && b.Key != c.req.Key,
		replaced:    c.takesPlaceOf(b),
		partialKey:  b.Continues() && b.Position == nil,
		overwriting: c.req.Plan.Overwrite && c.req.Plan.Incremental == nil,
	}
	if at.hopeless || at.decided && !at.onlyTables {
		return at
	}

	// A new version of a file replaces the run's rows only if the command exports it in their place.
	at.onlyCopy = c.Runner.HasLastCopy(ctx, s) && !c.hasMovedFiles(b)
	if at.decided && !at.replaced && p.Source.Traits().Files {
		at.onlyCopy = at.onlyCopy || !c.sourceIntact(ctx, s)
	}
	return at
}

// isHopeless reports whether a run of the plan p is partly staged, and its source cannot be resumed.
func isHopeless(p plan.Plan, s *runstate.State) bool {
	return !p.Source.Traits().Resumable && s.Tiled() != nil
}

// takesPlaceOf reports whether the request exports a run's key or position to the same destinations.
func (c *command) takesPlaceOf(b *runstate.Begun) bool {
	req := c.req
	if c.missing != nil || !policyOf(req).resumes(b) || req.Compare(b).OtherValue {
		return false
	}

	var ours, theirs []string
	for _, s := range req.Plan.Of(b.Export()).RowSinks() {
		ours = append(ours, access.WithoutUser(s.To))
	}
	for _, to := range run.Destinations(req.Located(b)) {
		theirs = append(theirs, access.WithoutUser(to))
	}
	slices.Sort(ours)
	slices.Sort(theirs)
	return slices.Equal(ours, theirs)
}

// hasMovedFiles reports whether the request reads the files of a run, wherever they are now.
func (c *command) hasMovedFiles(b *runstate.Begun) bool {
	return len(c.req.Files()) > 0 && c.req.SameFiles(b, false)
}

// differences names the settings that make an incomplete run unwanted. It returns nil for a run that
// the request describes, or that is aborted anyway.
func (c *command) differences(s *runstate.State) []string {
	req, b := c.req, s.Begun
	isAborted := s.Decision == runstate.Abort || whyAbort(req, s) != "" && b.Job == req.Plan.Name
	isAmended := req.Plan.Amendment != nil && policyOf(req).resumes(b)
	then, err := plan.Decode(req.Located(b).Plan) // locking the run reports an unreadable plan
	if s.Ended != nil || isAborted || isAmended || b.Export() == req.Run || err != nil {
		return nil
	}

	r := edits.Run{Begun: b, Plan: then.RestoredFrom(req.Plan), Interrupted: c.Store.WasInterrupted(b)}
	left, err := c.Store.Left(s)
	if err != nil {
		return []string{"settings"}
	}
	if left != nil {
		r.LeftFor = left.Differences
	}
	found := edits.Find(edits.Command{Plan: req.Plan, Digest: req.Digest, Key: req.Key, Again: req.Again, SameFiles: c.hasMovedFiles(b)}, r)

	// Another job's run is never finished, even if the settings that name it differ only in a date.
	switch {
	case len(found) > 0 || b.Job == req.Plan.Name:
		return found
	case b.Origin != req.Plan.Origin || then.Source.Path != req.Plan.Source.Path:
		return []string{edits.Source}
	}
	return []string{edits.Destination}
}

// stoppedVariants returns the runs of other jobs that the request may be a correction of. A job without
// a name is named after its source and destination, so correcting either makes it another job.
func (c *command) stoppedVariants() []runstore.Entry {
	p := c.req.Plan
	if p.Identity == nil || !p.Identity.GeneratedName || c.ownRunOnly {
		return nil
	}
	runs, err := c.Store.Interrupted()
	if err != nil { // such runs are never finished by this job
		c.Log.Debug("could not list the interrupted runs of other jobs", "error", err)
	}

	return slices.DeleteFunc(runs, func(r runstore.Entry) bool {
		b := r.Begun()
		then := c.req.Compare(b).Plan
		isUnnamed := then.Identity != nil && then.Identity.GeneratedName
		sharesSource := b.Origin == p.Origin || then.Source.Path == p.Of(b.Export()).Source.Path
		return b.Job == p.Name || !isUnnamed || !sharesSource && !p.MayHaveRun(b)
	})
}

// InterruptedRun says what a command would do with an incomplete run, if no process is working on it.
type InterruptedRun struct {
	Run         runstate.Token `json:"run"`
	Key         string         `json:"key,omitempty"`
	To          []string       `json:"to"`
	Action      Action         `json:"action"`
	Differences []string       `json:"differences,omitempty"` // the settings in which the command differs
}

// Interrupted returns what Run would do with the incomplete runs that concern a request. It modifies
// nothing. found is nil if the source is missing.
func (exporter *Exporter) Interrupted(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) ([]InterruptedRun, error) {
	req, err := request.Described(exporter.Env, p, key, again, found)
	if err != nil {
		return nil, err
	}
	runs, err := exporter.Store.WorkingSet(p.Name)
	if err != nil {
		return nil, err
	}
	c := exporter.readOnlyCommand(req)
	c.locateOpen(ctx, req, runs)

	var all []InterruptedRun
	for _, r := range slices.Concat(c.stoppedVariants(), runs) {
		if r.Err != nil || !r.Open() || slices.Contains(p.IgnoredRuns, r.Export()) {
			continue
		}

		b := r.Begun()
		action, differences := c.foresee(ctx, r.View.State)
		if action == Finish && b.Job != p.Name {
			action = Leave
		}
		all = append(all, InterruptedRun{Run: b.Export(), Key: b.Key, To: run.Destinations(b), Action: action, Differences: differences})
	}
	return all, nil
}

var errNoSource = errors.New("the source is missing")

// readOnlyCommand returns a command that only reports what Run would do with a request.
func (exporter *Exporter) readOnlyCommand(req *request.Request) *command {
	c := &command{Exporter: exporter, req: req, readOnly: true, tried: map[runstate.Token]error{}}
	if req.Found == nil && !req.SelectsFiles() {
		c.missing = errNoSource
	}
	return c
}

// foresee returns the action for an incomplete run, as far as its journal tells.
func (c *command) foresee(ctx context.Context, s *runstate.State) (_ Action, differences []string) {
	p, _ := plan.Decode(s.Begun.Plan) // Run reports an unreadable plan
	differences = c.differences(s)

	hopeless := s.Decision == runstate.Undecided && isHopeless(p, s)
	switch {
	case hopeless || s.Decision == runstate.Abort:
		return Discard, differences
	case len(differences) > 0:
		return chooseAction(c.situationOf(ctx, s, p)), differences
	case whyAbort(c.req, s) != "":
		return Discard, nil
	}
	return Finish, nil
}
