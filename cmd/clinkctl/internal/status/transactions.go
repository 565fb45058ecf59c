package status

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Transaction is a prepared transaction in the output of status.
type Transaction struct {
	stage.Transaction
	To  string `json:"to"`
	Age int64  `json:"age_seconds"`
}

// transactionsTimeout keeps status from waiting on the same silent server as a stalled run.
const transactionsTimeout = 10 * time.Second

// Transactions queries the tables of the given plans and of the incomplete runs. An
// unreachable server is only a warning, so that status works during an outage.
func Transactions(e *pipeline.Engine, plans []plan.Plan, runs []Run) (all []Transaction) {
	plans = slices.Clone(plans)
	for _, r := range runs {
		if r.Finished() {
			continue
		}
		if p, err := plan.Decode(r.plan); err == nil { // a damaged journal is reported in its row
			plans = append(plans, p)
		}
	}
	asked := map[string]bool{"": true}
	for _, p := range plans {
		for _, s := range p.Sinks {
			if s.Records == nil || !s.Records.SingleUnit || asked[s.To] {
				continue
			}
			asked[s.To] = true
			ctx, cancel := context.WithTimeout(context.Background(), transactionsTimeout)
			transactions, err := e.Sinks().Transactions(ctx, s.Place())
			cancel()
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				message.Warnf("check_skipped", "cannot list the prepared transactions").Log(e.Log, "destination", s.To, "error", err)
			}
			for _, tx := range transactions {
				all = append(all, Transaction{tx, s.To, int64(e.Patience.Now().Sub(tx.Since).Seconds())})
			}
		}
	}
	return all
}

// String describes the transaction in one line.
func (t Transaction) String() string {
	owner := "other software"
	if t.Run != "" {
		owner = "run " + string(t.Run)
	}
	return fmt.Sprintf("prepared transaction of %s in %s, age %s: %q", owner, t.To, ui.FormatAge(time.Duration(t.Age)*time.Second), t.ID)
}
