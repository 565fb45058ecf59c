// Package tcpproxy is a loopback TCP proxy for tests. It delays and counts traffic, loses chosen
// requests or replies, and fails like a real network.
package tcpproxy

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Action is what happens to a request.
type Action int

// The actions. Both kinds of drop close the connection.
const (
	Forward     Action = iota
	DropRequest        // the server never receives it
	DropReply          // the server executes it, but the client receives no reply
)

// Proxy forwards connections to a server.
type Proxy struct {
	Addr string // where it listens
	rule atomic.Pointer[func([]byte) Action]

	roundTrip atomic.Int64 // a time.Duration

	mu      sync.Mutex
	open    map[*link]bool
	counts  Counts
	refuses bool
	pending *plannedFault
}

// Counts describes the traffic so far.
type Counts struct {
	Connections, Peak int // in all, and open at once
	Requests          int // reads from clients
	RoundTrips        int // those of Requests that begin a connection or follow a reply
	Bytes             int // in both directions
}

// Start listens on listen, such as "127.0.0.1:0", until the test ends.
func Start(t testing.TB, listen, server string) *Proxy {
	t.Helper()
	return StartRouter(t, listen, func() string { return server })
}

// StartRouter is Start for several servers. route chooses one for each connection, in their order.
func StartRouter(t testing.TB, listen string, route func() (server string)) *Proxy {
	t.Helper()
	l, err := net.Listen("tcp", listen)
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Addr: l.Addr().String(), open: map[*link]bool{}}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server := route()
			wg.Go(func() { p.serve(ctx, client, server) })
		}
	})
	t.Cleanup(func() {
		cancel()
		l.Close()
		wg.Wait()
	})
	return p
}

// Intercept sets the rule that sees each read from a client, which is a whole request if that is
// small. The rule is called concurrently and may block to delay the request. nil forwards everything.
func (p *Proxy) Intercept(rule func(request []byte) Action) { p.rule.Store(&rule) }

// Once applies action to the next matching request. The result reports whether that has happened.
func (p *Proxy) Once(action Action, match func(request []byte) bool) (fired func() bool) {
	var done atomic.Bool
	p.Intercept(func(request []byte) Action {
		if match(request) && done.CompareAndSwap(false, true) {
			return action
		}
		return Forward
	})
	return done.Load
}

// Delay sets the round-trip time of new connections.
func (p *Proxy) Delay(roundTrip time.Duration) { p.roundTrip.Store(int64(roundTrip)) }

// Counts returns the traffic so far.
func (p *Proxy) Counts() Counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.counts
}

func (p *Proxy) serve(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}

	l := &link{client: client.(*net.TCPConn), server: server.(*net.TCPConn), delay: time.Duration(p.roundTrip.Load()) / 2}
	defer l.close()
	defer context.AfterFunc(ctx, l.close)()
	if !p.admit(l) {
		return
	}

	var dropReply, awaitsReply atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		l.relay(client, server, func() {}, func(reply []byte) bool {
			awaitsReply.Store(false)
			p.count(0, reply)
			return !dropReply.Load()
		})
	})
	l.relay(server, client, func() { p.forget(l) }, func(request []byte) bool {
		if !awaitsReply.Swap(true) {
			p.countRoundTrip()
		}
		p.count(1, request)
		action := Forward
		if rule := p.rule.Load(); rule != nil && *rule != nil {
			action = (*rule)(request)
		}
		if action == DropReply {
			dropReply.Store(true)
		}
		return action != DropRequest
	})
	wg.Wait()

	if l.isStuck.Load() {
		<-ctx.Done()
	}
}

func (p *Proxy) countRoundTrip() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts.RoundTrips++
}

// admit registers a new connection, unless there is an outage.
func (p *Proxy) admit(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.refuses {
		return false
	}

	p.open[l] = true
	p.counts.Connections++
	p.counts.Peak = max(p.counts.Peak, len(p.open))
	return true
}

func (p *Proxy) forget(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, l)
}
