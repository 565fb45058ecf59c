package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// group is the calls that an Each has in progress. They advance in rounds: when all have finished
// or made a request, the requests are sent.
type group struct {
	slots chan struct{} // a semaphore for the calls that are working

	mu     sync.Mutex
	active int    // the calls that have neither finished nor added a request to next
	next   *round // nil until it has a request
}

// round is the requests that wait to be sent.
type round struct {
	queues   map[any]any // a *queue for each queueKey
	requests int
	due      chan struct{} // closed when the queues are complete
	timer    *time.Timer   // ends the round after maxDelay
}

// start waits for a slot, and returns the call that has it.
func (g *group) start() *call {
	g.slots <- struct{}{}
	return &call{group: g}
}

// openRound returns the next round, which it creates if necessary. The caller holds mu.
func (g *group) openRound() *round {
	if g.next != nil {
		return g.next
	}

	r := &round{queues: map[any]any{}, due: make(chan struct{})}
	r.timer = time.AfterFunc(maxDelay, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.next == r {
			g.closeRound()
		}
	})
	g.next = r
	return r
}

// closeRound lets the next round's requests be sent. The caller holds mu.
func (g *group) closeRound() {
	g.active += g.next.requests
	g.next.timer.Stop()
	close(g.next.due)
	g.next = nil
}

// deactivate records that a call adds nothing more to the next round. The caller holds mu.
func (g *group) deactivate() {
	g.active--
	if g.active == 0 && g.next != nil {
		g.closeRound()
	}
}

// callKey is the context key of a *call.
type callKey struct{}

// call is one call of the function of Each.
type call struct {
	group *group

	// idle is locked while the call has no slot: during a request, and after it has finished.
	idle sync.Mutex

	// locks counts the Mutexes and Memo entries that the call holds.
	locks atomic.Int32
}

// pause gives up the call's slot. It reports false if other calls may be waiting for this one, or if it
// has no slot, because it has finished or another of its goroutines is in Do.
func (c *call) pause() bool {
	if c.locks.Load() > 0 || !c.idle.TryLock() {
		return false
	}
	<-c.group.slots
	return true
}

// resume waits for a slot after pause.
func (c *call) resume() {
	c.group.slots <- struct{}{}
	c.idle.Unlock()
}

// finish gives up the call's slot for good.
func (c *call) finish() {
	c.idle.Lock()
	<-c.group.slots

	c.group.mu.Lock()
	defer c.group.mu.Unlock()
	c.group.deactivate()
}

// waiter is a request and the place for its result.
type waiter[Request, Answer any] struct {
	ctx     context.Context
	request Request
	result  Result[Answer]
}

// queueKey keeps requests of different types apart, even if their keys are equal.
type queueKey[Request, Answer any] struct{ key any }

// queue is the requests of a round that are sent together.
type queue[Request, Answer any] struct {
	waiters  []*waiter[Request, Answer]
	answered chan struct{} // closed once all have their results
}

// enqueue adds a request to the next round. If it is the first of its queue, the caller must send the
// queue once due is closed.
func enqueue[Request, Answer any](g *group, key any, w *waiter[Request, Answer]) (q *queue[Request, Answer], isFirst bool, due <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()

	r := g.openRound()
	typedKey := queueKey[Request, Answer]{key}
	q, exists := r.queues[typedKey].(*queue[Request, Answer])
	if !exists {
		q = &queue[Request, Answer]{answered: make(chan struct{})}
		r.queues[typedKey] = q
	}

	q.waiters = append(q.waiters, w)
	r.requests++
	g.deactivate()
	return q, !exists, r.due
}

// send gives every waiter its result. A request that was cancelled while it waited is not sent.
func (q *queue[Request, Answer]) send(send Sender[Request, Answer]) {
	defer close(q.answered)

	var live []*waiter[Request, Answer]
	var requests []Request
	for _, w := range q.waiters {
		w.result.Err = w.ctx.Err()
		if w.result.Err == nil {
			live = append(live, w)
			requests = append(requests, w.request)
		}
	}
	if len(live) == 0 {
		return
	}

	// Cancel the batch only when nobody needs it any more.
	ctx, cancel := context.WithCancel(Alone(context.WithoutCancel(live[0].ctx)))
	defer cancel()
	var cancelled atomic.Int64
	for _, w := range live {
		stop := context.AfterFunc(w.ctx, func() {
			if cancelled.Add(1) == int64(len(live)) {
				cancel()
			}
		})
		defer stop()
	}

	for i, result := range send(ctx, requests) {
		// Each caller learns why its own context has ended, which may be a deadline.
		if result.Err != nil && ctx.Err() != nil {
			result.Err = live[i].ctx.Err()
		}
		live[i].result = result
	}
}
