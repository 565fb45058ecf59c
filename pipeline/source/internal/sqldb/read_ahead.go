package sqldb

import (
	"context"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// A server that cannot send a result does not know whether its client is lost or only behind a stalled
// sink, and ends the session in both cases. A live client therefore keeps reading at a low rate.

// readAheadBytes is the least that is read per heartbeat. Linux lets the two sockets buffer up to 36 MiB.
// The server sees progress only once a good part of that is free, and MySQL waits six heartbeats for
// the next request after it has sent a result's end.
const readAheadBytes = 6 << 20

// Traffic describes the connection of a result. *dbconn.Link implements it.
type Traffic interface {
	// Heartbeat returns the interval at which the client should show that it is alive.
	Heartbeat() time.Duration
	// Received returns the number of bytes received so far.
	Received() int64
}

// tempDirKey gives the context of Database.Read the directory for the job's temporary files.
type tempDirKey struct{}

// ReadAhead returns the same rows, but keeps their session alive however slowly they are consumed.
// It takes the context of Database.Read.
func ReadAhead(ctx context.Context, rows Rows, traffic Traffic) Rows {
	r := &readAhead{rows: rows, traffic: traffic, received: traffic.Received()}
	r.backlog.dir, _ = ctx.Value(tempDirKey{}).(string)
	r.stop = retry.Every(ctx, traffic.Heartbeat(), r.catchUp)
	return r
}

// readAhead passes rows through while its consumer is fast enough. Otherwise a background goroutine
// reads rows into a backlog at each heartbeat.
type readAhead struct {
	traffic  Traffic
	received int64  // traffic.Received at the end of the last heartbeat
	stop     func() // ends the background goroutine

	mu      sync.Mutex // guards the fields below
	rows    Rows
	backlog backlog
	err     error // returned once the backlog is empty; io.EOF at the end of the result
}

// Append implements Rows. It returns the rows of the backlog before it reads from the server.
func (r *readAhead) Append(data []byte) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !r.backlog.isEmpty() {
		return r.backlog.pop(data)
	}
	if r.err == nil {
		data, r.err = r.rows.Append(data)
	}
	return data, r.err
}

// catchUp moves rows to the backlog until enough has been read since the last heartbeat.
func (r *readAhead) catchUp(ctx context.Context) {
	if !r.mu.TryLock() {
		return // the consumer is reading
	}
	defer r.mu.Unlock()

	// Stop after one heartbeat. A server that sends so slowly is not waiting for the client.
	ctx, cancel := context.WithTimeout(ctx, r.traffic.Heartbeat())
	defer cancel()

	var batch rowBatch
	var row []byte
	for r.err == nil && ctx.Err() == nil && r.traffic.Received()-r.received < readAheadBytes {
		row, r.err = r.rows.Append(row[:0])
		if r.err == nil {
			batch = batch.add(row)
		}
	}
	r.received = r.traffic.Received()

	if err := r.backlog.push(batch); err != nil {
		r.err = err
	}
}

// KeepsUp implements features.PacedReader.
func (r *readAhead) KeepsUp() bool {
	paced, ok := r.rows.(features.PacedReader)
	return ok && paced.KeepsUp()
}

// Close implements Rows. It stops reading ahead and discards the backlog.
func (r *readAhead) Close() {
	r.stop()
	r.backlog.close()
	r.rows.Close()
}
