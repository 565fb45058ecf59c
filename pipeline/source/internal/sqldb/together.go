package sqldb

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/batch"
)

// The tables of a job share a connection, and take turns with it. A table gives up its turn while it
// sleeps, and while it waits for the other tables to join one of its requests.

// turnKey is the context key of the *tables whose connection the caller has to itself.
type turnKey struct{}

// alone calls f with exclusive use of the server, except while f is in Together or pauses. It first
// waits until all readers are closed. f must not pass its context to another goroutine.
func alone[T any](ctx context.Context, t *tables, f func(context.Context) (T, error)) (none T, _ error) {
	ctx, leave, err := t.enter(ctx, t.readers)
	if err != nil {
		return none, err
	}
	defer leave()
	return f(context.WithValue(ctx, turnKey{}, t))
}

// exclusively is alone for a function without a result.
func (t *tables) exclusively(ctx context.Context, f func(context.Context) error) error {
	_, err := alone(ctx, t, func(ctx context.Context) (any, error) { return nil, f(ctx) })
	return err
}

// yieldTurn lets other tables use the connection until resume is called. It does nothing for a job's
// only table.
func yieldTurn(ctx context.Context) (resume func()) {
	t, shared := ctx.Value(turnKey{}).(*tables)
	if !shared {
		return func() {}
	}

	t.gate.Release(t.readers)
	return func() {
		// Even a cancelled caller may use the connection to clean up, so this wait cannot fail.
		_ = t.gate.Acquire(context.Background(), t.readers)
	}
}

// Together sends a table's request with those of the same kind that the job's other tables make
// under batch.Each. The send of any one of them gets all the requests, and has the connection to
// itself. It stores each answer in its request, and returns only an error that concerns them all.
//
// Other tables use the connection during the call, so the caller must not have a transaction of its own.
func Together[Request any](ctx context.Context, kind string, request *Request, send func(context.Context, []*Request) error) error {
	t, shared := ctx.Value(turnKey{}).(*tables)
	if !shared {
		return send(ctx, []*Request{request})
	}
	defer yieldTurn(ctx)()

	type key struct {
		set  *tables
		kind string
	}
	_, err := batch.Do(ctx, key{t, kind}, request, func(ctx context.Context, all []*Request) []batch.Result[any] {
		err := t.exclusively(ctx, func(ctx context.Context) error {
			// Hide the turn, so that nothing that send calls gives it up.
			return send(context.WithValue(ctx, turnKey{}, nil), all)
		})
		return batch.Failed[any](len(all), err)
	})
	return err
}

// AskOnce is Together for a question about the server, which has the same answer for every table.
func AskOnce[T any](ctx context.Context, kind string, ask func(context.Context) (T, error)) (T, error) {
	var own T
	err := Together(ctx, kind, &own, func(ctx context.Context, all []*T) error {
		answer, err := ask(ctx)
		for _, each := range all {
			*each = answer
		}
		return err
	})
	return own, err
}
