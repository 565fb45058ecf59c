package spool

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message/loading"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/runstate"
)

// reportBytes is the distance between two reports of a Reader's position. Each takes a lock.
const reportBytes = 32 << 10

// progress counts the records that a sink takes from a file as loaded.
type progress struct {
	monitor *stall.Monitor
	observe loading.Observer
	at      loading.Position
	size    int64 // of the file
	due     int64 // the offset at which to report again
}

func newProgress(ctx context.Context, h runstate.Handle) progress {
	return progress{
		monitor: stall.From(ctx),
		observe: loading.From(ctx),
		at:      loading.Position{Sink: h.Sink, Name: h.Name},
		size:    h.Bytes,
	}
}

// add counts a record. The first and the last are always reported.
func (p *progress) add(record []byte) {
	p.monitor.Advance()
	p.at.Bytes += int64(prefixBytes + len(record))
	p.at.Rows++

	if p.at.Bytes >= p.due || p.at.Bytes == p.size {
		p.due = p.at.Bytes + reportBytes
		p.observe(p.at)
	}
}
