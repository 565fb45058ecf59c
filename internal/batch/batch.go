// Package batch combines the requests that many tables make to one server.
//
// The rules for a table are written for that table alone: read its ID, then a note, then its columns.
// [Each] runs such a function for all tables. A connector passes each request to [Do], which waits
// until the other tables have reached their next request too, and then sends them together. The
// number of round trips thus depends on the length of the function, and not on the number of tables.
//
// Nothing is cached. A request is sent after it was made, so its answer is as current as that of a
// request that travels alone.
//
// A table that waits in Do must hold nothing that the other tables need. Shared state therefore uses
// [Mutex] and [Memo] in place of the types of package sync. Code that holds a connection, or much
// memory, makes its requests with the context that [Alone] returns.
//
// Each connector sends a batch in its own way:
//
//   - stage/postgres makes one query for all tables (lookup.go, notes.go). It pipelines the statements
//     that lock a table, each in a transaction of its own (script.go).
//   - stage/mysql makes one query (records.go, information_schema.go), or one request with many
//     statements (script.go).
//   - The tables of a database source take turns with one connection, and sqldb.Together gives up the
//     turn while a request waits.
//   - Object stores list the parent directory once (blob/siblings.go, s3/members.go).
//   - An Iceberg catalog has no such requests. Its tables share a cache of immutable files and a memory
//     budget (shared.go), and commit concurrently.
package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MaxSize is the most calls that Each has in progress. It bounds their memory, and a batch's size.
	MaxSize = 1024

	// Width is the usual width of Each: how many tables compute, or make a request alone, at once.
	Width = 8

	// maxDelay is the longest that a request waits for others, so that a slow table delays no other.
	maxDelay = time.Second
)

// Result is the outcome of one request of a batch.
type Result[T any] struct {
	Value T
	Err   error
}

// Sender sends some requests together, and returns a result for each, in the same order. A fault
// that concerns one request must not fail the others.
type Sender[Request, Answer any] func(ctx context.Context, requests []Request) []Result[Answer]

// Failed returns n results that have the same error.
func Failed[T any](n int, err error) []Result[T] {
	results := make([]Result[T], n)
	for i := range results {
		results[i].Err = err
	}
	return results
}

// Each calls do for the indexes from 0 to n-1, starting them in order, and waits for all calls. At
// most width of them work at once. Those that are waiting in Do do not count.
func Each(ctx context.Context, n, width int, do func(ctx context.Context, i int)) {
	// A single call stays part of any enclosing Each.
	if n == 1 {
		do(ctx, 0)
		return
	}
	if limit, isLimited := ctx.Value(widthKey{}).(int); isLimited {
		width = min(width, limit)
	}

	for first := 0; first < n; first += MaxSize {
		size := min(MaxSize, n-first)
		g := &group{slots: make(chan struct{}, width), active: size}

		var calls sync.WaitGroup
		for i := first; i < first+size; i++ {
			c := g.start()
			calls.Go(func() {
				defer c.finish()
				do(context.WithValue(ctx, callKey{}, c), i)
			})
		}
		calls.Wait()
	}
}

// widthKey is the context key of the limit that LimitWidth sets.
type widthKey struct{}

// LimitWidth returns a context under which no Each is wider than limit. At a width of 1, a test needs
// only two tables to hang on a lock that is held in Do.
func LimitWidth(ctx context.Context, limit int) context.Context {
	return context.WithValue(ctx, widthKey{}, limit)
}

// UntilError is Each for a function that can fail. It returns the first error, after which it starts
// no more calls, as it does once ctx has ended. The calls in progress are not interrupted.
func UntilError(ctx context.Context, n, width int, do func(ctx context.Context, i int) error) error {
	var first atomic.Pointer[error]
	Each(ctx, n, width, func(ctx context.Context, i int) {
		if first.Load() != nil {
			return
		}

		err := ctx.Err()
		if err == nil {
			err = do(ctx, i)
		}
		if err != nil {
			first.CompareAndSwap(nil, &err)
		}
	})

	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}

// Alone returns a context whose requests are sent at once, even within Each.
func Alone(ctx context.Context) context.Context {
	return context.WithValue(ctx, callKey{}, (*call)(nil))
}

// Once is Do for work that only one of the callers with an equal key has to do. All get its error.
func Once(ctx context.Context, key any, do func(context.Context) error) error {
	_, err := Do(ctx, key, struct{}{}, func(ctx context.Context, callers []struct{}) []Result[struct{}] {
		return Failed[struct{}](len(callers), do(ctx))
	})
	return err
}

// Do makes a request, and returns its answer. Within Each, it joins the requests that have an equal key
// and the same types. Elsewhere, it is a batch of one.
//
// The send of any one of those requests serves them all, so the key must be comparable and cover all
// that send depends on, such as the server. Its context has that request's values, and is cancelled
// once those of all requests are. Do never returns while send is still running.
func Do[Request, Answer any](ctx context.Context, key any, request Request, send Sender[Request, Answer]) (Answer, error) {
	c, _ := ctx.Value(callKey{}).(*call)
	if c == nil || !c.pause() {
		result := send(Alone(ctx), []Request{request})[0]
		return result.Value, result.Err
	}
	defer c.resume()

	w := &waiter[Request, Answer]{ctx: ctx, request: request}
	q, isFirst, due := enqueue(c.group, key, w)
	if isFirst {
		<-due
		q.send(send)
	}

	<-q.answered
	return w.result.Value, w.result.Err
}
