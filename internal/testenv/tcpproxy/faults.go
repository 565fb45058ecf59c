package tcpproxy

import "time"

// Fault is a failure of the network. It hits all open connections.
type Fault int

const (
	// Silence passes nothing on, but answers TCP keepalives, like a stuck tunnel. New connections work.
	Silence Fault = iota
	// LostHost also discards every packet from the server. It needs Linux.
	LostHost
	// Outage closes the connections, and all new ones until Restore is called.
	Outage
)

type plannedFault struct {
	fault Fault
	isDue func(Counts) bool
}

// Fail injects a fault now.
func (p *Proxy) Fail(fault Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inject(fault)
}

// FailWhen injects a fault as soon as the traffic meets a condition.
func (p *Proxy) FailWhen(fault Fault, isDue func(Counts) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = &plannedFault{fault, isDue}
}

// HasFailed reports whether the fault of FailWhen has been injected.
func (p *Proxy) HasFailed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pending == nil
}

// Restore ends an Outage.
func (p *Proxy) Restore() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuses = false
}

// count records a read, and injects the planned fault if that is due.
func (p *Proxy) count(requests int, data []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts.Requests += requests
	p.counts.Bytes += len(data)
	if p.pending == nil || !p.pending.isDue(p.counts) {
		return
	}

	p.inject(p.pending.fault)
	p.pending = nil
}

// inject fails the open connections. The caller holds p.mu.
func (p *Proxy) inject(fault Fault) {
	for l := range p.open {
		l.fail(fault)
	}
	p.refuses = fault == Outage
}

func (l *link) fail(fault Fault) {
	if fault == Outage {
		l.close()
		return
	}

	l.isStuck.Store(true)
	if fault == LostHost {
		// A lost host sends nothing, so it must have no keepalives, and no data left to retransmit.
		_ = l.server.SetKeepAlive(false) // it fails only if the socket is closed
		time.AfterFunc(time.Second, func() { discardPackets(l.server) })
	}
}
