package recordtest

import (
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// revoke checks a features.Revoker. A table that is written in steps is suspended instead.
func revoke(f *fixture) {
	if sink := features.Of(f.sink); sink.Revoker == nil || sink.Retractor != nil {
		return
	}

	committed := f.stage(f.newRun(), 1)
	f.check(f.publish(f.sink, committed))
	revoked := f.stage(f.newRun(), 2)
	f.restart()

	for range 2 {
		f.check(features.Of(f.sink).Revoker.Revoke(f.ctx, committed))
		f.check(features.Of(f.sink).Revoker.Revoke(f.ctx, revoked))
	}
	if f.publish(f.open(), revoked) == nil {
		f.Error("a revoked artifact was published")
	}
	f.expect(committed, stage.Published, 1)

	// Evidence that it was never published would have it rebuilt.
	e, err := f.sink.Inspect(f.ctx, revoked)
	f.check(err)
	if e.State != stage.Gone || e.NeverPublished {
		f.Errorf("the evidence for a revoked artifact is %+v", e)
	}
}
