package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A run of many tables commits in a sequence that is named after its roots, so that tables can come and
// go. It also claims its key at the sink of each table, a member, where other jobs would look for it.

// eachSink calls do for the run's own sinks in order, and then for its members.
func (s *Settler) eachSink(ctx context.Context, do func(ctx context.Context, sink int) error) error {
	for i := range s.state().Begun.OwnSinks() {
		if err := do(ctx, i); err != nil {
			return err
		}
	}
	return s.eachMember(ctx, do)
}

// eachMember calls do concurrently for the run's members. It starts no more after an error.
func (s *Settler) eachMember(ctx context.Context, do func(ctx context.Context, sink int) error) error {
	b := s.state().Begun
	first := len(b.OwnSinks())
	return batch.UntilError(ctx, len(b.Sinks)-first, batch.Width, func(ctx context.Context, i int) error {
		return do(ctx, first+i)
	})
}

// memberTakenError reports that another job holds the key at the destination of one table.
type memberTakenError struct {
	Table, To, Key string
	Run            runstate.Token
}

func (e *memberTakenError) Error() string {
	return fmt.Sprintf("table %s: key %q at %s belongs to run %s of another job, so the rows would be duplicated; use another key, or leave the table out with --exclude-tables",
		e.Table, e.Key, e.To, e.Run)
}

// Unwrap makes the error abort a run.
func (e *memberTakenError) Unwrap() error { return stage.ErrUnpublishable }

// memberClaims reads and writes one run's claims at its members.
type memberClaims struct {
	key   Key
	begun *runstate.Begun
	mu    batch.Mutex
	slots map[int]slot // the occupied slots of key that claims have named; their marks are large
}

func newMemberClaims(b *runstate.Begun, sinks []stage.Sink) *memberClaims {
	return &memberClaims{key: KeyOf(b, sinks), begun: b, slots: map[int]slot{}}
}

// CheckMembers returns a *memberTakenError for each table of a new run at which another job holds its
// key. It modifies nothing.
func CheckMembers(ctx context.Context, b *runstate.Begun, sinks []stage.Sink) error {
	if b.Key == "" {
		return nil
	}

	claims := newMemberClaims(b, sinks)
	first := len(b.OwnSinks())
	errs := make([]error, len(sinks))
	batch.Each(ctx, len(sinks)-first, batch.Width, func(ctx context.Context, member int) {
		i := first + member
		last, err := claims.key.at(sinks[i]).last(ctx)
		if err == nil {
			_, err = claims.pass(ctx, i, last, false)
		}
		errs[i] = err
	})
	return errors.Join(errs...)
}

// pass is Key.pass for a member. It reports whether a commit in the run's own sequence holds the claim.
func (c *memberClaims) pass(ctx context.Context, sink int, last slot, tombstone bool) (held bool, err error) {
	if claim := last.claim(); c.key.names(claim) {
		return c.committed(ctx, claim.Slot, last.fence.Run, tombstone)
	}
	err = c.key.pass(ctx, last, tombstone)
	if taken, ok := errors.AsType[*KeyTakenError](err); ok {
		if c.inherits(last.claim()) {
			return true, nil
		}
		id := c.begun.Sinks[sink]
		return false, &memberTakenError{c.begun.Streams[id.Stream-1].Table, id.To, taken.Key, taken.Run}
	}
	return false, err
}

// inherits reports whether the run overwrites the commit behind a claim, which had one of its roots but not all.
func (c *memberClaims) inherits(other *claim) bool {
	return c.begun.Follows != "" && other != nil && other.Member &&
		slices.ContainsFunc(c.key.own().sinks, func(root string) bool { return slices.Contains(other.Sinks, root) })
}

// committed reports whether a slot of the run's own sequence holds a mark.
func (c *memberClaims) committed(ctx context.Context, number int, owner runstate.Token, tombstone bool) (_ bool, err error) {
	defer c.mu.Lock(ctx)()
	s := c.slots[number]
	switch {
	case !s.free():
	case tombstone:
		s, err = c.key.own().putFence(ctx, number, fence{Run: owner})
	default:
		s, err = c.key.own().read(ctx, number)
	}
	c.slots[number] = s
	return s.mark != nil, err
}

// claimMembers claims the key at every member that the run's sequence does not hold yet.
func (s *Settler) claimMembers(ctx context.Context) error {
	b := s.state().Begun
	if len(b.Streams) == 0 || b.Key == "" {
		return nil
	}
	claims := newMemberClaims(b, s.Sinks)
	ours := &claim{Sinks: claims.key.own().sinks, Slot: b.Slot, To: rowDestinations(b), Member: true}
	return s.eachMember(ctx, func(ctx context.Context, i int) error {
		q := claims.key.at(s.Sinks[i])
		last, err := q.last(ctx)
		for err == nil && !s.isOurs(last.claim()) {
			if !last.free() { // a run whose own slot is taken must not fence others
				if mark, err := s.findMark(ctx); err != nil || mark != nil {
					return err
				}
			}
			var held bool
			if held, err = claims.pass(ctx, i, last, true); held || err != nil {
				return err
			}
			last, err = q.putFence(ctx, last.number+1, fence{Run: b.Run, Claim: ours})
		}
		return err
	})
}
