// Package readahead fetches the ranges of a remote file concurrently, before they are read, in
// bounded memory.
//
// source/files/read_ahead.go fetches the next files, and sourcefiles/overlap.go decides when an SFTP
// server allows that.
package readahead

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sort"
	"sync"
)

// maxRequests is the number of concurrent requests for one file.
const maxRequests = 16

// File is one version of a remote file.
type File interface {
	// ReadAt serves the reads that were not planned.
	io.ReaderAt
	// ReadRange fills p with the bytes at an offset, and fetches no others. It is called concurrently.
	ReadRange(ctx context.Context, p []byte, offset int64) error
}

// piece is a range that one request fetches.
type piece struct {
	Range
	group    int
	previous *piece // no longer needed once this one is read; may be nil
	released bool

	fetched chan struct{} // nil until it is requested; closed when data and err are final
	cancel  context.CancelFunc
	data    []byte
	err     error
}

// cost returns the memory of a piece. For a tiny one, that is mostly its request's.
func (p *piece) cost() int64 { return max(p.size(), minPiece/4) }

// Reader is an io.ReaderAt that fetches planned ranges ahead. A failed request is reported only to
// the read that needs its bytes.
type Reader struct {
	ctx      context.Context
	file     File
	budget   int64
	requests chan struct{} // a semaphore

	mu       sync.Mutex
	byNeed   []*piece
	byOffset []*piece
	oldest   int    // all of byNeed before it are released
	next     int    // all of byNeed before it are requested or released
	held     int64  // the cost of the pieces that are requested and not released
	spare    []byte // the buffer of a released piece
}

// New returns a reader of the given groups, which must lie inside the file. It fetches up to budget
// bytes ahead, and holds half as many again if they are read in an unexpected order.
func New(ctx context.Context, file File, groups []Group, budget int64) *Reader {
	r := &Reader{ctx: ctx, file: file, budget: budget, requests: make(chan struct{}, maxRequests)}
	r.byNeed = divide(groups, budget)
	r.byOffset = slices.SortedFunc(slices.Values(r.byNeed), func(a, b *piece) int { return cmp.Compare(a.From, b.From) })
	return r
}

// ReadAt implements io.ReaderAt.
func (r *Reader) ReadAt(buf []byte, offset int64) (n int, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for n < len(buf) {
		at := offset + int64(n)
		p := r.find(at)
		if p == nil {
			rest, err := r.file.ReadAt(buf[n:], at)
			return n + rest, err
		}

		end := int(min(int64(len(buf)), p.To-offset))
		if err := r.readPiece(p, buf[n:end], at); err != nil {
			return n, err
		}
		n = end
	}
	return n, nil
}

// find returns the piece that has the byte at an offset, or nil.
func (r *Reader) find(offset int64) *piece {
	after := sort.Search(len(r.byOffset), func(i int) bool { return r.byOffset[i].From > offset })
	if after == 0 {
		return nil
	}

	p := r.byOffset[after-1]
	if p.released || offset >= p.To {
		return nil
	}
	return p
}

func (r *Reader) readPiece(p *piece, buf []byte, offset int64) error {
	r.releaseBefore(p)

	if p.fetched == nil {
		if r.held+p.cost() > r.budget*3/2 {
			return r.file.ReadRange(r.ctx, buf, offset)
		}
		r.request(p)
	}
	r.requestAhead()

	<-p.fetched
	if p.err != nil {
		return p.err
	}
	copy(buf, p.data[offset-p.From:])
	return nil
}

// releaseBefore frees the pieces that a reader of p has left behind.
func (r *Reader) releaseBefore(p *piece) {
	for r.byNeed[r.oldest].group < p.group {
		r.release(r.byNeed[r.oldest])
		r.oldest++
	}
	for earlier := p.previous; earlier != nil && !earlier.released; earlier = earlier.previous {
		r.release(earlier)
	}
}

func (r *Reader) release(p *piece) {
	p.released = true
	if p.data == nil {
		return
	}

	p.cancel()
	<-p.fetched
	r.held -= p.cost()
	r.spare = p.data
	p.data = nil
}

// requestAhead requests as many of the next pieces as the budget allows.
func (r *Reader) requestAhead() {
	for ; r.next < len(r.byNeed); r.next++ {
		p := r.byNeed[r.next]
		if p.released || p.fetched != nil {
			continue
		}

		// Half of the budget is for the group that is being read. Small groups do not need it.
		limit := r.budget
		if p.group > r.byNeed[r.oldest].group+1 {
			limit /= 2
		}
		if r.held+p.cost() > limit {
			return
		}
		r.request(p)
	}
}

func (r *Reader) request(p *piece) {
	if int64(len(r.spare)) == p.size() {
		p.data = r.spare
		r.spare = nil
	} else {
		p.data = make([]byte, p.size())
	}
	r.held += p.cost()

	ctx, cancel := context.WithCancel(r.ctx)
	p.cancel = cancel
	p.fetched = make(chan struct{})
	go func() {
		defer close(p.fetched)
		select {
		case r.requests <- struct{}{}:
			p.err = r.file.ReadRange(ctx, p.data, p.From)
			<-r.requests
		case <-ctx.Done():
			p.err = ctx.Err()
		}
	}()
}

// Close ends all requests, and waits for them. It does not close the file.
func (r *Reader) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, p := range slices.Backward(r.byNeed) { // so that no waiting request takes a freed turn
		r.release(p)
	}
	r.spare = nil
}
