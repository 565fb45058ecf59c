package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Claims make a key hold at every sink. Runs to {A} and to {A, B} commit in different sequences, so
// both could win. Before its mark, a run with several sinks therefore puts a claim in the sequence
// of each single sink, where it competes with every other run that writes there. A claim can be
// passed only after the slot that it names has been tombstoned.

// claim names the slot in which a run with several sinks intends to commit.
type claim struct {
	// Sinks holds the sorted identities. It is empty if the key is known to be committed.
	Sinks []string `json:"sinks,omitempty"`
	Slot  int      `json:"slot,omitempty"`
	To    []string `json:"to,omitempty"` // for messages
	// Member is set if the claim is at one of many tables, and Sinks are their roots.
	Member bool `json:"member,omitempty"`
}

// KeyTakenError reports that a run with a different set of sinks holds the key at one of ours.
type KeyTakenError struct {
	Key   string
	Again int
	Run   runstate.Token
	To    []string // that run's destinations, if known
	// Member means that the run exports many tables, of which this destination is one.
	Member bool
}

func (e *KeyTakenError) Error() string {
	if e.Member {
		return fmt.Sprintf("key %q belongs to run %s, which exports this destination as one of many tables under %s; use another key or destination, or run that job with --overwrite",
			e.Key, e.Run, strings.Join(e.To, " and "))
	}
	where := "has already exported to one of these destinations"
	if len(e.To) > 0 {
		where = "exports to " + strings.Join(e.To, " and ")
	}
	what := fmt.Sprintf("key %q", e.Key)
	if strings.HasPrefix(e.Key, ReservedKey) {
		what = "the incremental position of this source"
	}
	return fmt.Sprintf("%s belongs to run %s, which %s; a destination has been added, removed or recreated since then. "+
		"Restore the previous destinations, export to the new one with a separate job, or use --overwrite to export the key to all of them in place of that run",
		what, e.Run, where)
}

// ErrSlotLost reports that another process fenced the run's slot. The run must abort, but a new
// run of the key may succeed. Journals store its text and coordinators search for it, so it must
// not be reworded.
var ErrSlotLost = errors.New("another process with the same key superseded this run")

// checkClaims returns *KeyTakenError if a different set of sinks holds the key at any of ours.
// own is the last slot of the key's own sequence.
func (k Key) checkClaims(ctx context.Context, own slot) (err error) {
	for _, sink := range k.Sinks {
		last := own
		if len(k.Sinks) > 1 {
			last, err = k.at(sink).last(ctx)
		} else if own.free() { // indexKeys may have filled it since
			last, err = k.own().read(ctx, 0)
		}
		if err == nil {
			err = k.pass(ctx, last, false)
		}
		// A commit with our own sinks is found again, and followed, before anything is staged.
		if _, ours := errors.AsType[*ForeignMark](err); err != nil && !ours {
			return err
		}
	}
	return nil
}

// pass returns nil if the slot after last, in a single sink's sequence, may be used. If last is a
// claim, tombstone makes that final by fencing the slot that it names.
func (k Key) pass(ctx context.Context, last slot, tombstone bool) (err error) {
	if c := last.claim(); c != nil {
		home := slices.IndexFunc(k.Sinks, func(s stage.Sink) bool { return len(c.Sinks) > 0 && s.Identity() == c.Sinks[0] })
		if home < 0 { // an address found in a note is never opened with our credentials
			return &KeyTakenError{k.Name, k.Again, last.fence.Run, c.To, c.Member}
		}
		q := sequence{key: k.Name, again: k.Again, sinks: c.Sinks, home: k.Sinks[home]}
		if tombstone {
			last, err = q.putFence(ctx, c.Slot, fence{Run: last.fence.Run})
		} else {
			last, err = q.read(ctx, c.Slot)
		}
	}
	if err != nil || last.mark == nil {
		return err
	}
	b := last.mark.state.Begun
	if slices.Equal(rowIdentities(b), k.own().sinks) {
		return &ForeignMark{last.mark}
	}
	return &KeyTakenError{k.Name, k.Again, b.Run, rowDestinations(b), false}
}

func (s *Settler) key() Key {
	b := s.state().Begun
	return KeyOf(b, s.Sinks)
}

// isOurs reports whether c names this run's slot.
func (s *Settler) isOurs(c *claim) bool {
	return s.key().names(c) && c.Slot == s.state().Begun.Slot
}

// names reports whether a claim, which may be nil, is for a slot of the key's own sequence.
func (k Key) names(c *claim) bool { return c != nil && slices.Equal(c.Sinks, k.own().sinks) }

// claimKey claims the key at each of several sinks, in identity order.
func (s *Settler) claimKey(ctx context.Context) error {
	k, b := s.key(), s.state().Begun
	if len(k.Sinks) == 1 || b.Follows != "" {
		return nil // the mark goes into the sink's own sequence, or an earlier one holds the claims
	}
	ours := &claim{Sinks: k.own().sinks, Slot: b.Slot, To: rowDestinations(b)}
	for _, sink := range byIdentity(k.Sinks) {
		last, err := k.at(sink).last(ctx)
		for err == nil && !s.isOurs(last.claim()) {
			if !last.free() { // a run whose own slot is taken must not fence others
				if mark, err := s.findMark(ctx); err != nil || mark != nil {
					return err
				}
			}
			if err = k.pass(ctx, last, true); err == nil {
				last, err = k.at(sink).putFence(ctx, last.number+1, fence{Run: b.Run, Claim: ours})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fenceSlot runs before a keyed run aborts. It tombstones the run's slot if a mark could still
// arrive or claims name it, and releases those claims. It returns ErrDecided if the mark won.
func (s *Settler) fenceSlot(ctx context.Context) error {
	k, b := s.key(), s.state().Begun
	if b.MarkKey() == "" || !s.state().EverCommittable() {
		return nil
	}
	claims, err := s.ownClaims(ctx)
	if err != nil {
		return err
	}
	if late := features.Of(k.own().home).Late != nil; len(claims) == 0 && !s.Shared && (s.Fresh || !late) {
		return nil
	}
	if pruned, err := s.slotPruned(ctx); pruned || err != nil { // a tombstone there could pass for the last slot
		return err
	}
	own, err := k.own().putFence(ctx, b.Slot, fence{Run: b.Run})
	if own.mark != nil && own.mark.Run == b.Run {
		return ErrDecided
	}
	if err != nil || own.mark != nil { // the claims now protect that run's commit
		return err
	}
	for _, c := range claims {
		if _, err := k.at(c.sink).putFence(ctx, c.slot+1, fence{Run: b.Run}); err != nil {
			return err
		}
	}
	return nil
}

// heldClaim locates a claim in the sequence of a single sink.
type heldClaim struct {
	sink stage.Sink
	slot int
}

// ownClaims returns the claims that name the run's slot and have not been passed.
func (s *Settler) ownClaims(ctx context.Context) (claims []heldClaim, _ error) {
	k, b := s.key(), s.state().Begun
	var claimed []stage.Sink
	if len(k.Sinks) > 1 && b.Follows == "" { // see claimKey
		claimed = k.Sinks
	}
	if b.Key != "" {
		claimed = slices.Concat(claimed, s.Sinks[len(b.OwnSinks()):])
	}

	for _, sink := range claimed {
		last, err := k.at(sink).last(ctx)
		if err != nil {
			return nil, err
		}
		if s.isOurs(last.claim()) {
			claims = append(claims, heldClaim{sink, last.number})
		}
	}
	return claims, nil
}

func rowDestinations(b *runstate.Begun) (to []string) {
	for _, id := range b.OwnSinks() {
		if !id.Rejects {
			to = append(to, id.To)
		}
	}
	return to
}

func rowIdentities(b *runstate.Begun) (identities []string) {
	for _, id := range b.OwnSinks() {
		if !id.Rejects {
			identities = append(identities, id.Identity)
		}
	}
	slices.Sort(identities)
	return identities
}
