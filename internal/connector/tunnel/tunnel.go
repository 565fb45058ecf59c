// Package tunnel opens connections through an SSH bastion. It opens no local port.
package tunnel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/clinkctl/clinkctl/internal/connector/sshlogin"
	"github.com/clinkctl/clinkctl/internal/message/cause"
)

const (
	keepAliveEvery = 15 * time.Second
	keepAliveLimit = 45 * time.Second // for a reply
	// refusalPause is how long a rejected login is not repeated, since bastions ban clients that retry.
	refusalPause = 30 * time.Second
)

// Error is a failure of the bastion, or of its connection to the server.
type Error struct {
	Permanent bool // other settings are needed
	err       error
}

func (e *Error) Error() string { return e.err.Error() }
func (e *Error) Unwrap() error { return e.err }

// Is makes a temporary failure a cause.Outage.
func (e *Error) Is(target error) bool { return target == cause.ErrOutage && !e.Permanent }

// bastions has a *bastion for each sshlogin.Login. It belongs to the process, so that the source and all
// destinations share one SSH connection.
var (
	bastions sync.Map
	secrets  sshlogin.Secrets
)

type bastion struct {
	login sshlogin.Login
	turn  chan struct{} // guards the other fields; waiting for it can be cancelled

	current   *session
	refusal   error
	refusedAt time.Time
}

// Dial connects to a TCP address or Unix socket as a bastion sees it. Its errors are of type *Error.
func Dial(ctx context.Context, login sshlogin.Login, network, address string) (net.Conn, error) {
	login.Secrets = &secrets
	shared, _ := bastions.LoadOrStore(login, &bastion{login: login, turn: make(chan struct{}, 1)})
	for isRepeated := false; ; isRepeated = true {
		s, err := shared.(*bastion).acquire(ctx)
		if err != nil {
			permanent := ctx.Err() == nil && !errors.Is(err, sshlogin.ErrUnreachable)
			return nil, &Error{permanent, fmt.Errorf("bastion %s: %w", login.Host, err)}
		}
		channel, err := s.DialContext(ctx, network, address)
		if err == nil {
			return newConn(s, channel, remoteAddr{network, address}), nil
		}
		s.release()
		refused, answered := errors.AsType[*ssh.OpenChannelError](err)
		switch {
		case answered && refused.Reason == ssh.Prohibited:
			return nil, &Error{true, fmt.Errorf("bastion %s does not allow connections to %s; ask its owner to check AllowTcpForwarding, PermitOpen and the key's restrictions", login.Host, address)}
		case answered:
			return nil, &Error{false, fmt.Errorf("bastion %s cannot connect to %s: %.200q; check the database's address as the bastion sees it", login.Host, address, refused.Message)}
		case ctx.Err() != nil:
			return nil, &Error{false, fmt.Errorf("bastion %s has not connected to %s: %w", login.Host, address, ctx.Err())}
		}
		s.close() // the session is broken, so the next attempt logs in again
		if isRepeated {
			return nil, s.lostError()
		}
	}
}

// acquire returns a session, which the caller releases. It logs in if the last one has ended.
func (b *bastion) acquire(ctx context.Context) (*session, error) {
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if b.current != nil && b.current.use() {
		return b.current, nil
	}
	if time.Since(b.refusedAt) < refusalPause {
		return nil, b.refusal
	}
	client, err := b.login.Dial(ctx)
	if err != nil {
		if why, _ := errors.AsType[cause.Cause](err); why == cause.Authentication {
			b.refusal, b.refusedAt = err, time.Now()
		}
		return nil, err
	}
	b.current = &session{Client: client, host: b.login.Host, ended: make(chan struct{}), users: 1}
	go b.current.keepAlive()
	go func(s *session) {
		_ = s.Wait() // any cause ends it
		s.close()
	}(b.current)
	return b.current, nil
}

// session is one SSH connection.
type session struct {
	*ssh.Client
	host  string
	ended chan struct{}

	mu     sync.Mutex
	users  int
	closed bool
}

// use adds a user, unless the session has ended.
func (s *session) use() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users++
	return !s.closed
}

func (s *session) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
}

func (s *session) close() { s.closeIf(func() bool { return true }) }

func (s *session) closeIf(condition func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed && condition() {
		s.closed = true
		close(s.ended)
		_ = s.Close() // it may have failed already
	}
}

// keepAlive ends the session once it is unused, or the bastion stops answering.
func (s *session) keepAlive() {
	for {
		select {
		case <-s.ended:
			return
		case <-time.After(keepAliveEvery):
		}
		s.closeIf(func() bool { return s.users == 0 })
		silence := time.AfterFunc(keepAliveLimit, s.close)
		_, _, _ = s.SendRequest("keepalive@openssh.com", true, nil) // a refusal is an answer too
		silence.Stop()
	}
}

func (s *session) lostError() error {
	return &Error{false, fmt.Errorf("the SSH connection to bastion %s was lost", s.host)}
}
