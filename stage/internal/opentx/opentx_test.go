package opentx_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
)

const run, otherRun runstate.Token = "20261130t013000z7f3a9c1e", "20261130t013000z00000001"

var errLost = errors.New("connection lost")

// database records the calls of a Holder. It is also the transaction.
type database struct {
	calls        []string
	hasReceipts  bool
	lostRequests int // the next commits fail, and take no effect
	losesReplies bool
}

func (d *database) load(context.Context, []features.TableLoad) (opentx.Tx, error) {
	if d.hasReceipts {
		d.calls = append(d.calls, "skip")
		return nil, nil
	}
	d.calls = append(d.calls, "load")
	return d, nil
}

func (d *database) Commit(context.Context) error {
	d.calls = append(d.calls, "commit")
	if d.lostRequests > 0 {
		d.lostRequests--
		return errLost
	}

	d.hasReceipts = true
	if d.losesReplies {
		return errLost
	}
	return nil
}

func (d *database) Rollback() { d.calls = append(d.calls, "rollback") }

func TestHolder(t *testing.T) {
	staged := runstate.Handle{Name: runstate.Artifact{Run: run, Checkpoint: 1}.Name(), Digest: "a"}
	otherRows, otherReceipt := staged, staged
	otherRows.Digest = "b"
	otherReceipt.Payload = []byte(`{"receipt":"b"}`)

	tableWith := func(h runstate.Handle) []features.TableLoad {
		return []features.TableLoad{{Handles: []runstate.Handle{h}}}
	}
	same := []runstate.Handle{staged}

	for name, c := range map[string]struct {
		database
		loads   []runstate.Handle // before the decision
		sweep   runstate.Token
		want    string
		wantErr error
	}{
		"open transaction":   {loads: same, want: "load commit"},
		"new process":        {want: "load commit"},
		"already committed":  {database: database{hasReceipts: true}, loads: same, want: "skip skip"},
		"lost request":       {database: database{lostRequests: 1}, loads: same, want: "load commit load commit"},
		"lost reply":         {database: database{losesReplies: true}, loads: same, want: "load commit skip"},
		"failed replay":      {database: database{lostRequests: 2}, loads: same, want: "load commit load commit", wantErr: errLost},
		"other rows":         {loads: []runstate.Handle{otherRows}, want: "load rollback load commit"},
		"other receipt":      {loads: []runstate.Handle{otherReceipt}, want: "load rollback load commit"},
		"second load":        {loads: []runstate.Handle{otherRows, staged}, want: "load rollback load commit"},
		"sweep of its run":   {loads: same, sweep: run, want: "load rollback load commit"},
		"sweep of other run": {loads: same, sweep: otherRun, want: "load commit"},
	} {
		t.Run(name, func(t *testing.T) {
			var holder opentx.Holder
			for _, h := range c.loads {
				if err := holder.Load(t.Context(), tableWith(h), c.load); err != nil {
					t.Fatal(err)
				}
			}
			holder.RollbackRun(c.sweep)

			err := holder.Commit(t.Context(), tableWith(staged), c.load)
			holder.Rollback() // must find nothing open

			if got := strings.Join(c.calls, " "); got != c.want || !errors.Is(err, c.wantErr) {
				t.Errorf("got %q and error %v, want %q and %v", got, err, c.want, c.wantErr)
			}
		})
	}
}
