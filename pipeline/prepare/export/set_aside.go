package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/runstate"
)

// unwanted is a locked, interrupted run that the command does not describe. Each action closes
// the run, and returns a result or an error only if the request cannot go on.
type unwanted struct {
	c           *command
	run         *run.Active
	differences []string
	situation
}

// setAsideOtherJobs deals with the runs that otherJobsRuns returns.
func (c *command) setAsideOtherJobs(ctx context.Context) (*outcome.Result, error) {
	for _, r := range c.otherJobsRuns() {
		if slices.Contains(c.req.Plan.IgnoredRuns, r.Export()) || len(c.differences(r.View.State)) == 0 {
			continue
		}
		l, err := c.Store.Lock(r)
		if err != nil {
			continue // it is alive, or its own job reports the error
		}

		ar := c.Runner.Attach(l)
		if result, err := c.setAside(ctx, ar, c.differences(r.View.State)); result != nil || err != nil {
			return result, err
		}
	}
	return nil, nil
}

// setAside keeps an unwanted run from being published, unless it is too late for that. It returns nil,
// nil if the request can go on.
func (c *command) setAside(ctx context.Context, ar *run.Active, differences []string) (*outcome.Result, error) {
	if ar.State().Ended != nil { // it ended between reading its journal and locking it
		return nil, ar.Close()
	}
	c.tried[ar.ID()] = nil
	ar.Plan = ar.Plan.WithConnections(c.req.Plan.Of(ar.Export()))
	if err := run.FindDecision(ctx, ar); err != nil { // no action below relies on this
		c.Log.Debug("could not look for the commit record of an interrupted run", "run", ar.ID(), "error", err)
	}

	u := unwanted{c: c, run: ar, differences: differences, situation: c.situationOf(ctx, ar.State(), ar.Plan, differences)}
	switch chooseAction(u.situation) {
	case Discard:
		return u.discard(ctx)
	case Leave:
		return u.leave(ctx)
	case Refuse:
		return nil, u.refuse()
	}

	switch {
	case !u.decided && ar.State().Begun.Job != c.req.Plan.Name:
		return u.discard(ctx)
	case !u.decided, len(c.req.ChangedSettings(ar.State().Begun)) == 0 && !u.mayTakeBack:
		return nil, c.finishOther(ctx, ar)
	case u.mayTakeBack:
		return u.takeBack(ctx)
	}
	return u.finish(ctx, "")
}

// why is the reason to record for ending the run.
func (u unwanted) why() string {
	return fmt.Sprintf("this command differs from it (%s)", strings.Join(u.differences, ", "))
}

func (u unwanted) describe() string { return run.Describe(u.run.State().Begun) }

// discard aborts the run.
func (u unwanted) discard(ctx context.Context) (*outcome.Result, error) {
	c, name := u.c, u.describe()
	r := c.Runner.Finish(ctx, u.run, run.ResumeOptions{Abandon: true, Why: u.why()})

	// If it could not be aborted, nothing may finish it unasked.
	if r.Outcome == "" && u.run.State().Decision == runstate.Undecided {
		if err := u.markLeft(); err != nil {
			return nil, err
		}
	}

	switch {
	case r.Outcome == runstate.Aborted || r.Outcome == runstate.Partial && r.Code == outcome.Done:
		message.Warnf("aborted", "discarded the staged rows of %s, because %s", name, u.why()).Log(c.Log)
		u.recordFailure(r)
	case r.Code == outcome.Done: // it had a commit record after all
		c.reportOther(r, "")
		delete(c.tried, u.run.ID())
	case u.replaced:
		return &r, nil
	default: // it can never commit, so it only takes space
		c.warnings = append(c.warnings, message.Warnf("earlier_run", "%s could not be discarded: %v. Once that is fixed, run `%s`", name, r.Err(), c.Command("abandon %s", r.Run)))
	}
	return nil, nil
}

// recordFailure records for status that the run's key is not exported, unless it is the request's own.
func (u unwanted) recordFailure(r outcome.Result) {
	if u.otherKey {
		r.Failed(outcome.Failf(outcome.Unavailable, nil, "the run was interrupted, and then discarded, because %s", u.why()).Because(cause.Aborted))
		attempts.Log{Store: u.c.Store}.Resumed([]outcome.Result{r})
	}
}

// markLeft records that only a command that describes or names the run may finish it.
func (u unwanted) markLeft() error {
	if err := u.c.Store.Leave(u.run.State().Begun, runstore.Left{Differences: u.differences}); err != nil {
		return outcome.StateFailure(fmt.Errorf("record that run %s is left unfinished: %w", u.run.Export(), err))
	}
	return nil
}

// leave keeps the run's staged rows, but releases its locks and claims.
func (u unwanted) leave(ctx context.Context) (*outcome.Result, error) {
	c, ar := u.c, u.run
	b := ar.State().Begun

	// resume still finishes a run that may have only crashed.
	isCorrected := b.Key == c.req.Key || changesColumns(u.differences)
	if b.Job == c.req.Plan.Name && isCorrected {
		if err := u.markLeft(); err != nil {
			return nil, errors.Join(err, ar.Close())
		}
	}
	if err := run.Release(ctx, ar, u.onlyCopy); err != nil {
		message.Warnf("held_locks", "could not release the locks of an interrupted run").Log(c.Log, "run", ar.ID(), "error", err)
	}

	// Its rows may have been in a transaction, and its source may not yield them again.
	s := ar.State()
	if s.Decision == runstate.Undecided && isHopeless(ar.Plan, s) {
		return u.discard(ctx)
	}

	c.warnings = append(c.warnings, message.Warnf("earlier_run", "%s%s", c.Runner.LeftWarning(s, u.differences), u.keyAdvice()))
	_ = ar.Close() // whoever continues the run opens its journal anew
	return nil, nil
}

// keyAdvice returns a further sentence if the run may be an earlier night's, whose paths a shell has filled in.
func (u unwanted) keyAdvice() string {
	hasOtherPath := slices.Contains(u.differences, plan.SourceSetting) || slices.Contains(u.differences, plan.DestinationSetting)
	if !hasOtherPath || !u.otherKey {
		return ""
	}
	return ". A schedule finishes its earlier keys by itself if it writes {key} in its paths"
}

// refuse returns the failure of a request that would take the place of a run whose rows must be kept.
func (u unwanted) refuse() error {
	if err := errors.Join(u.markLeft(), u.run.Close()); err != nil {
		return err
	}
	return u.c.refusal(u.run.State(), u.differences)
}

// refusal explains the choice that a run leaves, for which the action is Refuse.
func (c *command) refusal(s *runstate.State, differences []string) error {
	id := s.Begun.Export()
	obstacle, publish := "Its staged rows may be their only copy", "run"
	if s.Begun.Continues() && s.Begun.Position == nil {
		obstacle = "It has published " + outcome.Count(s.Begun.Chain.Rows, "row", "rows") + " already, which only --overwrite replaces"
	} else if s.Tiled() != nil {
		publish = "restore its source files and run"
	}

	// A key that is in use with other settings has always been a usage error.
	code := outcome.NeedsIntervention
	if c.req.Key != "" && s.Decision == runstate.Undecided {
		code = outcome.Usage
	}
	return outcome.Failf(code, nil, "%s is incomplete, and has a different job configuration (%s). %s, so nothing was exported.\n"+
		"To publish it as it was begun, %s `%s`. To discard what it has staged, run `%s` and repeat this command",
		run.Describe(s.Begun), strings.Join(differences, ", "), obstacle, publish, c.Command("resume %s", id), c.Command("abandon %s", id)).
		Because(cause.OtherSettings)
}

// takeBack retracts the run's decision if it can, and otherwise finishes the run.
func (u unwanted) takeBack(ctx context.Context) (*outcome.Result, error) {
	c, ar := u.c, u.run
	err := run.TakeBack(ctx, ar, u.onlyCopy)
	if kept, ok := errors.AsType[*run.KeptError](err); ok {
		return u.finish(ctx, kept.Why)
	}
	if errors.Is(err, run.ErrOnlyCopy) {
		return nil, u.refuse()
	}

	var r outcome.Result
	r.Fill(ar.State())
	if err == nil {
		message.Warnf("retracted", "took back %s before it had changed any table, because %s", u.describe(), u.why()).Log(c.Log)
		c.Store.ForgetInterrupt(ctx, ar.State().Begun)
		u.recordFailure(r)
		return nil, ar.Close()
	}

	// Going on could finish the run, as that of a dead process which holds a table.
	r.Failed(errors.Join(err, u.markLeft(), ar.Close()))
	return &r, nil
}

// finish completes a run whose decision stands. why says why it could not be taken back, or is "".
func (u unwanted) finish(ctx context.Context, why string) (*outcome.Result, error) {
	c, ar, s := u.c, u.run, u.run.State()
	text := fmt.Sprintf("%s differs from this command (%s), but has started to commit", u.describe(), strings.Join(u.differences, ", "))
	if why != "" {
		text += ", and cannot be taken back, because " + why
	} else if !run.MayTakeBack(ar.Plan) {
		text += ", and cannot be taken back"
	}

	if s.Begun.Job != c.req.Plan.Name {
		c.warnings = append(c.warnings, message.Warnf("earlier_run", "%s. Finish it with `%s`", text, c.Command("resume %s", ar.Export())))
		return nil, ar.Close()
	}
	message.Warnf("earlier_run", "%s. It is finished with its own settings", text).Log(c.Log)
	if s.Final() {
		return nil, c.finishOther(ctx, ar)
	}

	// Only one checkpoint is decided. The rest of the export is unwanted in its turn.
	r := c.Runner.FinishLink(ctx, ar)
	switch {
	case r.Code == outcome.Done:
	case policyOf(c.req).resumes(s.Begun):
		return &r, nil
	default:
		c.others = append(c.others, r)
	}
	return nil, nil
}
