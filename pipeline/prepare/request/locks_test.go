package request

import (
	"log/slog"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

func TestReplanWaitsForALockUnlessDisabled(t *testing.T) {
	for _, disabled := range []bool{false, true} {
		env := &process.Env{Log: slog.New(slog.DiscardHandler)}
		env.Retry.Now = time.Now
		req := &Request{Env: env, Exceptions: Exceptions{Waiting: Waiting{Disabled: disabled}}}
		req.Plan = plan.Plan{
			Source:         plan.Source{Tables: []string{"*"}},
			Incremental:    &plan.Incremental{Changes: &plan.Changes{PostponeAfter: new(plan.Duration(time.Hour))}},
			PostponeTables: true,
		}
		tables := &Tables{
			Root:  req,
			All:   []*Table{{Request: req, Name: "orders"}},
			Known: map[string]plan.TableRecord{"orders": {Position: &plan.TablePosition{High: "1"}}},
		}

		next, changed := tables.Replan(tablename.Wrap("orders", tableset.ErrLocked), 0)
		_, postponed := next.Postponed["orders"]
		waits := next.Waiting.Pause > 0
		if !changed || postponed != disabled || waits == disabled || next.Waiting.Disabled != disabled {
			t.Errorf("disabled: %t; got %+v, changed: %t", disabled, next, changed)
		}
	}
}
