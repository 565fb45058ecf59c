package export

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// A command publishes only what it asks for. An interrupted run whose request is not equal to its own is
// unwanted, unless it is that of an earlier date of a schedule. This file chooses what happens to such a run, and set_aside.go does it.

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
	mayTakeBack bool // it writes only to tables, and the command corrects it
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
	case s.decided && s.mayTakeBack:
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
func (c *command) situationOf(ctx context.Context, s *runstate.State, p plan.Plan, differences []string) situation {
	b := s.Begun
	at := situation{
		decided:     s.Decision == runstate.Commit,
		hopeless:    isHopeless(p, s),
		hadBadRow:   p.Source.ByRanges && b.Job == c.req.Plan.Name && c.Store.HadBadRow(b),
		otherKey:    b.Key != "" && b.Key != c.req.Key,
		replaced:    c.takesPlaceOf(b),
		partialKey:  b.Continues() && b.Position == nil,
		overwriting: c.req.Plan.Overwrite && c.req.Plan.Incremental == nil,
	}

	// Another value of a variable is the next turn of a loop, and no correction.
	isEdited := b.Key == c.req.Key && c.req.Compare(b).SameJob || c.Store.WasInterrupted(b)
	isCorrected := isEdited && len(c.req.ChangedSettings(b)) > 0
	at.mayTakeBack = run.MayTakeBack(p) && (at.replaced || isCorrected || changesColumns(differences))
	if at.hopeless || at.decided && !at.mayTakeBack {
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
	sameKey := b.Key == req.Key && b.Again == req.Again && b.IsPlain() == req.IsPlain()
	if c.missing != nil || !sameKey {
		return false
	}

	// A first run has no position yet, so another selection may be a correction of it.
	if b.Position != nil {
		similar := req.Compare(b)
		isCorrected := b.Follows == "" && b.Job == req.Plan.Name && !similar.OtherValue
		if !similar.SamePosition && !isCorrected {
			return false
		}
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

// changesColumns reports whether a command no longer asks for a run's columns or mode. The run may then
// publish what the job now masks, whatever its key.
func changesColumns(differences []string) bool {
	return slices.ContainsFunc(differences, func(name string) bool {
		return name == plan.SelectSetting || name == plan.ColumnsSetting || name == plan.ModeSetting
	})
}

// differences names what makes an incomplete run unwanted. It returns nil for a run that the command
// finishes, or that is aborted anyway.
func (c *command) differences(s *runstate.State) []string {
	req, b := c.req, s.Begun
	isAborted := s.Decision == runstate.Abort || whyAbort(req, s) != "" && b.Job == req.Plan.Name
	isAmended := req.Plan.Amendment != nil && policyOf(req).resumes(b)
	if s.Ended != nil || isAborted || isAmended || b.Export() == req.Run {
		return nil
	}

	found := req.ChangedSettings(b)
	if b.Again != req.Again {
		found = append(found, "--again")
	}

	// A schedule finishes its earlier dates, unless Ctrl-C has stopped them.
	sameKey, sameDates := b.Key == req.Key, req.SameDates(b)
	isEarlier := sameKey || datekey.Precedes(b.Key, req.Key)
	switch {
	case sameKey && sameDates, isEarlier && !c.Store.WasInterrupted(b):
	case sameKey:
		found = append(found, "{date}")
	default:
		found = append(found, "--key")
	}

	if len(found) == 0 && checkDatabase(req, b) != nil {
		found = append(found, "database or its user")
	}
	return found
}

// otherJobsRuns returns the incomplete runs of other jobs that share a destination with the request. A job
// without a name is named after its destination, so it also returns those of the same source that Ctrl-C
// has stopped.
func (c *command) otherJobsRuns() []runstore.Entry {
	p := c.req.Plan
	if c.ownRunOnly {
		return nil
	}

	runs, err := c.Store.OpenAt(p)
	var stopped []runstore.Entry
	if err == nil && p.Identity != nil && p.Identity.GeneratedName {
		stopped, err = c.Store.Interrupted()
	}
	if err != nil { // such runs are never finished by this job
		c.Log.Debug("could not list the incomplete runs of other jobs", "error", err)
	}

	for _, r := range stopped {
		isListed := slices.ContainsFunc(runs, func(o runstore.Entry) bool { return o.Run == r.Run })
		then := c.req.Compare(r.Begun()).Plan.Identity
		if !isListed && r.Job != p.Name && r.Begun().Origin == p.Origin && then != nil && then.GeneratedName {
			runs = append(runs, r)
		}
	}
	return runs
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
	for _, r := range slices.Concat(c.otherJobsRuns(), runs) {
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
		return chooseAction(c.situationOf(ctx, s, p, differences)), differences
	case whyAbort(c.req, s) != "":
		return Discard, nil
	}
	return Finish, nil
}
