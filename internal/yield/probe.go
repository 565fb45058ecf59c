package yield

import (
	"context"
	"sync"
	"time"
)

// probeTimeout bounds a question that no caller may be waiting for any more.
const probeTimeout = 10 * time.Second

// Probe asks a destination whether slow statements are waiting for locks. However many are slow, it
// needs one connection. The zero value is ready, and safe for concurrent use.
type Probe[T any] struct {
	mu      sync.Mutex
	pending *question[T]
}

type question[T any] struct {
	answered chan struct{}
	answer   T
}

// Ask returns the result of ask, or of a call that is already running. If ctx ends first, it returns
// the zero value and lets the call finish, because interrupting it would close its connection.
func (p *Probe[T]) Ask(ctx context.Context, ask func(context.Context) T) (answer T) {
	p.mu.Lock()
	if p.pending == nil {
		p.pending = &question[T]{answered: make(chan struct{})}
		go p.run(p.pending, ask)
	}
	q := p.pending
	p.mu.Unlock()

	select {
	case <-q.answered:
		return q.answer
	case <-ctx.Done():
		return answer
	}
}

func (p *Probe[T]) run(q *question[T], ask func(context.Context) T) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	q.answer = ask(ctx)

	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = nil
	close(q.answered)
}
