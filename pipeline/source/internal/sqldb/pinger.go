package sqldb

import (
	"context"
	"database/sql/driver"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
)

// pinger keeps the server from ending a session that is idle. Its zero value sends nothing.
type pinger struct {
	mu     sync.Mutex // held during a ping
	pauses int        // number of pauses that have not been resumed
	cancel func()     // nil before start
}

// start pings the connection in the background at every interval, except while it is paused.
func (p *pinger) start(conn driver.Pinger, interval time.Duration) {
	p.cancel = retry.Every(context.Background(), interval, func(ctx context.Context) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.pauses == 0 {
			_ = conn.Ping(ctx) // the next statement reports a lost connection
		}
	})
}

// pause reserves the connection for a statement or an open result until resume is called. It waits
// for a ping that is in flight. If ctx ends during that wait, the connection is closed, as it would
// be during the statement itself.
func (p *pinger) pause(ctx context.Context) (resume func()) {
	if !p.mu.TryLock() {
		unregister := context.AfterFunc(ctx, p.stop)
		p.mu.Lock()
		unregister()
	}
	defer p.mu.Unlock()
	p.pauses++

	return sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.pauses--
	})
}

// stop ends the pings. Interrupting a ping that is in flight closes the connection.
func (p *pinger) stop() {
	if p.cancel != nil {
		p.cancel()
	}
}
