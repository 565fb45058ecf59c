package process

import (
	"context"
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Guarded calls attempt under a guard, and again if it has lost its snapshot. attempt must open and close the source.
func Guarded[T any](ctx context.Context, env *Env, p plan.Plan, attempt func(context.Context) (T, error)) (none T, _ error) {
	ctx, guard := yield.New(ctx, env.Log, time.Duration(p.YieldAfter))
	for {
		result, err := attempt(ctx)
		if guard.Err() == nil {
			return result, err
		}
		if err := env.StartOver(ctx, guard, err); err != nil {
			return none, err
		}
	}
}

// GuardedOnce is Guarded for work that cannot be repeated.
func GuardedOnce(ctx context.Context, env *Env, p plan.Plan, work func(context.Context) error) error {
	ctx, guard := yield.New(ctx, env.Log, time.Duration(p.YieldAfter))
	err := work(ctx)
	if err != nil && guard.Err() != nil {
		return outcome.Failf(outcome.Locked, nil, "the output is incomplete, because %w; run the command again later", guard.Err()).
			Because(cause.Yielded)
	}
	return err
}

// StartOver pauses after an attempt that has lost its snapshot to guard, and then failed. It returns nil
// if another attempt may follow, and otherwise the command's failure.
func (env *Env) StartOver(ctx context.Context, guard *yield.Guard, failure error) error {
	// If other tables were refused as well, theirs is the code of the whole failure.
	code := outcome.CodeOf(failure)
	isLocked := code == outcome.Locked || (code == outcome.Usage && errors.Is(failure, stage.ErrBusy))
	if guard.Waited() && isLocked { // that wait has had its whole timeout
		guard.Reset()
		return failure
	}
	reason := guard.Err()
	pause, err := guard.StartOver()
	if errors.Is(err, stage.ErrBusy) { // a destination's lock has caused the failure too
		err = tablename.Attribute(err, failure)
	}
	if err != nil {
		return outcome.Fail(outcome.Locked, nil, err).Because(cause.Yielded)
	}
	message.Warnf("starting_over", "released the source's tables, and starting over").
		Log(env.Log, "reason", reason, "in", pause.Round(100*time.Millisecond))
	for end := env.Retry.Now().Add(pause); ctx.Err() == nil && !env.Stopped(); {
		left := end.Sub(env.Retry.Now())
		if left <= 0 {
			return nil
		}
		stall.From(ctx).Advance()                     // the pause is intended
		_ = env.Retry.Sleep(ctx, min(left, LockPoll)) // the loop checks the context
	}
	return outcome.Failf(outcome.Locked, nil, "stopped before the next attempt: %w", reason).
		Because(cause.Yielded)
}
