package tcpproxy

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// link is one connection through the proxy.
type link struct {
	client, server *net.TCPConn
	delay          time.Duration // in each direction
	isStuck        atomic.Bool   // nothing is passed on, not even a close
}

func (l *link) close() {
	l.client.Close()
	l.server.Close()
}

// packet is data on its way.
type packet struct {
	data    []byte
	arrives time.Time
}

// relay copies until pass refuses or either side fails. It then calls ended, delivers what is on its
// way, and closes both sides.
func (l *link) relay(to, from net.Conn, ended func(), pass func([]byte) bool) {
	inFlight := make(chan packet, 16)
	var delivering sync.WaitGroup
	delivering.Go(func() { l.deliver(to, inFlight) })

	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil || !pass(buffer[:n]) || l.isStuck.Load() {
			break
		}
		inFlight <- packet{bytes.Clone(buffer[:n]), time.Now().Add(l.delay)}
	}

	ended()
	close(inFlight)
	delivering.Wait()
	if !l.isStuck.Load() {
		l.close()
	}
}

func (l *link) deliver(to net.Conn, inFlight <-chan packet) {
	for p := range inFlight {
		time.Sleep(time.Until(p.arrives))
		if l.isStuck.Load() {
			continue
		}
		if _, err := to.Write(p.data); err != nil && !l.isStuck.Load() {
			l.close()
		}
	}
}
