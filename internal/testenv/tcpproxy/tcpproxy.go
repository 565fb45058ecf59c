// Package tcpproxy is a loopback TCP proxy that loses chosen requests or replies, for tests.
package tcpproxy

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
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
	p := &Proxy{Addr: l.Addr().String()}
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

func (p *Proxy) serve(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	var dropReply atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() { relay(client, server, func([]byte) bool { return !dropReply.Load() }) })
	relay(server, client, func(request []byte) bool {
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
}

// relay copies until pass refuses or either side fails, and then closes both.
func relay(to, from net.Conn, pass func([]byte) bool) {
	defer to.Close()
	defer from.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if err != nil || !pass(buf[:n]) {
			return
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}
