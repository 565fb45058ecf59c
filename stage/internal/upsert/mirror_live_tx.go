package upsert

import (
	"context"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
)

// liveTx is a transaction that pings the server, so that it can wait for spool files and for the commit
// decision. If the process stalls, the pings stop and the server ends the transaction.
type liveTx struct {
	shared    SharedTx
	busy      sync.Mutex // held during statements
	stopPings func()
}

// keepAlive starts the pings of a transaction. The caller must commit it or roll it back, once.
func keepAlive(ctx context.Context, shared SharedTx) *liveTx {
	const interval = 250 * time.Millisecond
	ctx = context.WithoutCancel(ctx) // cancelling a ping would close the connection

	x := &liveTx{shared: shared}
	x.stopPings = retry.Every(ctx, interval, func(context.Context) {
		_ = x.ping(ctx) // the next statement reports a lost connection
	})
	return x
}

func (x *liveTx) ping(ctx context.Context) error {
	return x.do(func() error { return x.shared.Ping(ctx) })
}

// do runs statements while no ping can use the connection. Calls must not be nested.
func (x *liveTx) do(statements func() error) error {
	x.busy.Lock()
	defer x.busy.Unlock()
	return statements()
}

func (x *liveTx) commit(ctx context.Context) error {
	x.stopPings()
	return x.shared.End(ctx, true)
}

func (x *liveTx) rollback() {
	x.stopPings()
	_ = x.shared.End(context.Background(), false) // closing the connection has the same effect
}
