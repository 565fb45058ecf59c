package publish

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// An incremental position moves to another sequence when the job's source, name or sinks change. The
// old sequence is first closed with a tombstone that names the new one, so that no run can add to the
// position after it has been read. The run that commits at the successor holds the whole position.
// Until it does, the successor holds a promise, and can be closed in favour of a third sequence.

// successorFormat is the mark format of such a tombstone.
const successorFormat = 3

// Successor is the slot that a position has moved to.
type Successor struct {
	Key   string   `json:"key"`
	Again int      `json:"again,omitempty"`
	Sinks []string `json:"sinks"` // sorted identities
	Slot  int      `json:"slot"`  // the first free one when the move began
}

var (
	// ErrMoved reports that another sequence has continued a position, or may have at a sink that is not open.
	ErrMoved = errors.New("the position has moved to another source or destination")
	// ErrMoveLost reports that a sequence changed during a move, which must be planned again.
	ErrMoveLost = errors.New("another process changed the position first")
)

// KeyAt returns the key of a run whose sinks are not all open, and whether one of open stores its
// slots. The result cannot be used to begin a run.
func KeyAt(b *runstate.Begun, open []stage.Sink) (Key, bool) {
	return keyAt(Successor{b.MarkKey(), b.Again, rowIdentities(b), b.Slot}, open)
}

func keyAt(at Successor, open []stage.Sink) (Key, bool) {
	home := slices.IndexFunc(open, func(s stage.Sink) bool { return len(at.Sinks) > 0 && s.Identity() == at.Sinks[0] })
	if home < 0 {
		return Key{}, false
	}
	return Key{Name: at.Key, Again: at.Again, Sinks: open[home : home+1], Hint: at.Slot, identities: at.Sinks}, true
}

// ID identifies the key's sequence.
func (k Key) ID() string { return k.own().name(0) }

// SameSinks reports whether two keys are at the same set of sinks.
func (k Key) SameSinks(o Key) bool { return slices.Equal(k.own().sinks, o.own().sinks) }

// Home returns the sink that stores the key's slots.
func (k Key) Home() stage.Sink { return k.own().home }

// Holder returns the sequence that holds the position of tail, the end of k, and its first free slot.
// That is k unless it is closed. It returns ErrMoved once a successor has committed.
func (k Key) Holder(ctx context.Context, tail Tail, open []stage.Sink) (holder Key, free int, err error) {
	holder, free = k, tail.Next
	for next := tail.Successor; next != nil; {
		var reachable bool
		if holder, reachable = keyAt(*next, open); !reachable {
			return holder, 0, ErrMoved
		}
		for free, next = next.Slot, nil; next == nil; free++ {
			s, err := holder.own().read(ctx, free)
			if s.mark != nil {
				err = ErrMoved
			}
			if err != nil || s.free() {
				return holder, free, err
			}
			next = s.fence.Successor
		}
	}
	return holder, free, nil
}

// MoveTo hands the position of tail, the end of k, to another key. It returns that key's tail, whose
// next slot the position must be committed in.
func (k Key) MoveTo(ctx context.Context, tail Tail, to Key, open []stage.Sink) (Tail, error) {
	holder, free, err := k.Holder(ctx, tail, open)
	if err != nil {
		return Tail{}, err
	}
	// This read comes second, so that creating the holder's slot proves that it is still current.
	target, err := to.Tail(ctx)
	if err != nil {
		return target, err
	}
	if holder.ID() == to.ID() {
		target.Next = free
		return target, nil
	}
	ours := Successor{to.Name, to.Again, to.own().sinks, target.Next}
	s, err := holder.own().putFence(ctx, free, fence{Format: successorFormat, Run: tail.Mark.Run, Closed: true, Successor: &ours})
	if err == nil && (s.fence == nil || !reflect.DeepEqual(s.fence.Successor, &ours)) {
		err = ErrMoveLost
	}
	return target, err
}
