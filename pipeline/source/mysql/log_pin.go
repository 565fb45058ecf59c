package mysql

import (
	"context"
	"errors"
	"sync"

	"github.com/go-mysql-org/go-mysql/client"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// A name with several addresses, or a proxy, can lead each connection to another server. A copy from one
// server does not fit a position in the log of another, so all connections must reach the same one.

// identityQuery returns the name and value of each variable that tells servers apart.
const identityQuery = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('server_id', 'server_uuid')"

var errOtherServer = cause.Tag(errors.New("the source's address has led to different servers; use the address of a single server, without a proxy"), changes.ErrRetry)

// serverPin remembers the server of a log's first connection. Its check can be called concurrently.
type serverPin struct {
	mu       sync.Mutex
	identity string
	isBroken bool // a connection has reached another server
}

// check fails unless a new connection has reached the pinned server. The first call pins its server.
func (p *serverPin) check(reached server) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.identity == "" {
		p.identity = reached.identity()
	}
	if p.identity != reached.identity() {
		p.isBroken = true
		return errOtherServer
	}
	return nil
}

// pinnedSession returns a session that checks its server when it connects.
func (l *changeLog) pinnedSession() *database {
	db := l.session()
	db.Verify = func(ctx context.Context) error {
		reached, err := db.showVariables(ctx, identityQuery)
		if err != nil {
			return err
		}
		return l.pin.check(reached)
	}
	return db
}

// checkStreamServer checks the server of a connection that is going to read the log.
func (l *changeLog) checkStreamServer(conn *client.Conn) error {
	result, err := conn.Execute(identityQuery)
	if err != nil {
		return err
	}

	reached := server{}
	for _, row := range result.Values {
		name, value := row[0], row[1]
		reached[string(name.AsString())] = string(value.AsString())
	}
	return l.pin.check(reached)
}
