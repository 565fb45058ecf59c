// Package clientpool lets the sinks of a table set share one client, so that connections, credential
// requests and buffers do not grow with the number of tables.
//
// So do the directories that one command surveys through an objectcache.Cache.
//
// Other sinks get a client of their own. A client reads its secrets once, and a worker that shared
// one between unrelated runs might never read them again.
package clientpool

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/stage"
)

// reuse is the age up to which an unused client is handed out again. It serves commands that open
// and close one table after another.
const reuse = time.Minute

// Pool holds clients of one kind. The zero value is empty. It is safe for concurrent use.
type Pool[T any] struct {
	mu      sync.Mutex
	entries map[string]*entry[T]
}

type entry[T any] struct {
	created time.Time
	users   int // guarded by Pool.mu

	mu        sync.Mutex // held while connecting
	connected bool
	client    T
	close     func() error
}

// Connect creates a client. close is nil if the client needs no closing.
type Connect[T any] func() (client T, close func() error, err error)

// Root returns the To of the root of a place's table set, or "" if it belongs to none.
func Root(at stage.Place) string {
	if at.Tables != "" {
		return at.To
	}
	return at.Under
}

// Get returns a client for a place, and an idempotent function that releases it. Places share a client
// if they have the same root, options and server. The last release closes it.
func (p *Pool[T]) Get(at stage.Place, server string, connect Connect[T]) (client T, release func() error, err error) {
	return p.get(Root(at), at, server, connect)
}

// GetFor is Get, but the places of all contexts with the same objectcache.Cache count as having one root.
func (p *Pool[T]) GetFor(ctx context.Context, at stage.Place, server string, connect Connect[T]) (client T, release func() error, err error) {
	if cache := objectcache.From(ctx); cache != nil {
		return p.get(fmt.Sprintf("cache %p", cache), at, server, connect)
	}
	return p.Get(at, server, connect)
}

func (p *Pool[T]) get(root string, at stage.Place, server string, connect Connect[T]) (client T, release func() error, err error) {
	if root == "" {
		p = &Pool[T]{}
	}
	// As JSON, the options of a job equal those of its journal.
	key, err := json.Marshal([]any{root, server, orEmpty(at.Reach), orEmpty(at.Shape)})
	if err != nil {
		return client, nil, err
	}
	e := p.acquire(string(key))
	release = sync.OnceValue(func() error { return p.release(string(key), e) })
	if err := e.connect(connect); err != nil {
		_ = release() // there is nothing to close
		return client, nil, err
	}
	return e.client, release, nil
}

func orEmpty(options map[string]any) map[string]any {
	if options == nil {
		return map[string]any{}
	}
	return options
}

func (e *entry[T]) connect(connect Connect[T]) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.connected {
		return nil
	}
	client, close, err := connect()
	if err == nil {
		e.client = client
		e.close = close
		e.connected = true
	}
	return err
}

func (p *Pool[T]) acquire(key string) *entry[T] {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.entries, func(_ string, e *entry[T]) bool { return e.users == 0 && time.Since(e.created) > reuse })
	if p.entries == nil {
		p.entries = map[string]*entry[T]{}
	}
	if p.entries[key] == nil {
		p.entries[key] = &entry[T]{created: time.Now()}
	}
	p.entries[key].users++
	return p.entries[key]
}

func (p *Pool[T]) release(key string, e *entry[T]) error {
	p.mu.Lock()
	e.users--
	last := e.users == 0 && e.close != nil
	if last {
		delete(p.entries, key)
	}
	p.mu.Unlock()
	if last {
		return e.close()
	}
	return nil
}
