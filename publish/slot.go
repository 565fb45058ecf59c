package publish

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A key has a sequence of numbered slots for each set of sinks, stored at the set's home. Slots are
// created with put-if-absent and never deleted. A run picks the first free slot when it begins and
// can commit only by creating it. A slot holds one of:
//
//	mark       the key is committed
//	tombstone  the runs that picked this slot are fenced; the next slot is free
//	claim      a run with several sinks has reserved the key at this one (see claim.go)
//	successor  a tombstone that also hands an incremental position to another sequence (see move.go)
//
// More marks can follow the first: one per checkpoint, incremental run or overwrite.

// fenceFormat is the mark format of tombstones and claims.
const fenceFormat = 2

// fence is a tombstone or a claim.
type fence struct {
	Format   int            `json:"clinkctl_mark"`
	Run      runstate.Token `json:"run"` // that it concerns
	Key      string         `json:"key"`
	Again    int            `json:"again,omitempty"`
	Identity string         `json:"identity"`         // of the sink that stores it; see stage.RecoverIdentity
	Claim    *claim         `json:"claim,omitempty"`  // nil in a tombstone
	Closed   bool           `json:"closed,omitempty"` // the chain that reached this slot was abandoned

	Successor *Successor `json:"successor,omitempty"`
	Unapplied bool       `json:"unapplied,omitempty"` // it replaces the mark of a run that no mirror has applied
}

// valid reports whether f was decoded from a tombstone or claim of a supported format.
func (f fence) valid() bool { return f.Format == fenceFormat || f.Format == successorFormat }

// slot is the content of a slot. Both pointers are nil if it is free.
type slot struct {
	number int
	mark   *Mark
	fence  *fence

	// Set by last, from the tombstones that follow mark.
	closed    bool
	successor *Successor
}

func (s slot) free() bool { return s.mark == nil && s.fence == nil }

func (s slot) claim() *claim {
	if s.fence == nil {
		return nil
	}
	return s.fence.Claim
}

// sequence is the slots of one key at one set of sinks.
type sequence struct {
	key   string
	again int
	sinks []string // identities, sorted
	home  stage.Sink
	hint  int // a slot that is probably the last, or close to it
}

func newSequence(key string, again int, sinks ...stage.Sink) sequence {
	q := sequence{key: key, again: again}
	for _, s := range byIdentity(sinks) {
		q.sinks = append(q.sinks, s.Identity())
		if q.home == nil {
			q.home = s
		}
	}
	return q
}

func byIdentity(sinks []stage.Sink) []stage.Sink {
	return slices.SortedFunc(slices.Values(sinks), func(a, b stage.Sink) int { return cmp.Compare(a.Identity(), b.Identity()) })
}

// name returns the note name of a slot. Slot 0 has no number.
func (q sequence) name(number int) string {
	_, digest, _ := strings.Cut(runstate.DigestOf(fmt.Appendf(nil, "%q %d %q", q.key, q.again, q.sinks)), ":")
	return slotname.At(stage.MarkNote(digest), number)
}

func (q sequence) read(ctx context.Context, number int) (slot, error) {
	s, name := slot{number: number}, q.name(number)
	data, err := q.home.Note(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, fmt.Errorf("read the commit record: %w", err)
	}
	var f fence
	if err := json.Unmarshal(data, &f); err != nil {
		return s, &BadMarkError{name, err}
	}
	if f.Key != q.key || f.Again != q.again {
		return s, &BadMarkError{name, fmt.Errorf("it belongs to key %q", f.Key)}
	}
	if f.valid() && f.Identity == q.sinks[0] {
		s.fence = &f
		return s, nil
	}
	s.mark, err = readMark(name, data, basesBeside(ctx, q.home, name))
	if err != nil {
		return s, err
	}
	if n := len(rowDestinations(s.mark.state.Begun)); n != len(q.sinks) {
		return s, &BadMarkError{name, fmt.Errorf("it belongs to a run with %d sinks", n)}
	}
	return s, nil
}

// last returns the number of the last occupied slot, or -1. Its content is the sequence's latest
// mark if there is one, since later tombstones do not undo a commit.
func (q sequence) last(ctx context.Context) (slot, error) {
	last, err := q.highest(ctx)
	closed, successor := false, (*Successor)(nil)
	for s := last; err == nil && s.fence != nil && s.number > 0; {
		closed, successor = closed || s.fence.Closed, cmp.Or(s.fence.Successor, successor)
		if s, err = q.read(ctx, s.number-1); s.mark != nil {
			return slot{number: last.number, mark: s.mark, closed: closed, successor: successor}, err
		}
	}
	return last, err
}

// highest returns the last occupied slot. It reads forward from the hint, and lists the slots if
// the hint is far behind or absent: a lifecycle rule may have deleted the early ones.
func (q sequence) highest(ctx context.Context) (slot, error) {
	const maxProbes = 4
	last, listed := slot{number: -1}, false
	for number := q.hint; ; {
		next, err := q.read(ctx, number)
		if runstate.LostBase(err) != "" { // a cleanup may have deleted the base of an old mark
			if found, _ := q.list(ctx, true); found > number {
				number = found
				continue
			}
		}
		if err != nil {
			return last, err
		}
		if !next.free() {
			last, number = next, number+1
		}
		// A cleanup that is in progress may have deleted a position's second slot before its first.
		mayBeGap := next.free() && q.hint == 0 && last.mark != nil && last.mark.state.Begun.Position != nil
		if !listed && (last.free() || mayBeGap || number == q.hint+maxProbes) {
			found, err := q.list(ctx, !last.free())
			if err != nil {
				return last, err
			}
			listed = true
			if found > number || last.free() && found != number {
				number = found
				continue
			}
		}
		if next.free() {
			return last, nil
		}
	}
}

// list returns the highest slot number in a listing, or 0. A sink that cannot list by prefix is
// asked for all its marks only if the sequence is long.
func (q sequence) list(ctx context.Context, long bool) (number int, err error) {
	var names []string
	prefix := strings.TrimSuffix(q.name(0), ".json") + "-"
	if lister := features.Of(q.home).MarkLister; lister != nil {
		names, err = lister.MarksWithPrefix(ctx, prefix)
	} else if finder := features.Of(q.home).Finder; finder != nil && long {
		names, err = finder.Marks(ctx)
	}
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return 0, fmt.Errorf("list the commit records: %w", err)
	}
	for _, name := range names {
		if n, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(name, prefix), ".json")); err == nil {
			number = max(number, n)
		}
	}
	return number, nil
}

// put stores v in a slot if it is free. The caller reads the slot to learn who won.
func (q sequence) put(ctx context.Context, number int, v any) error {
	if err := putJSON(ctx, q.home, q.name(number), v); err != nil {
		return fmt.Errorf("write the commit record: %w", err)
	}
	return nil
}

// complete returns a claim or a tombstone with the fields that tie it to the sequence.
func (q sequence) complete(f fence) fence {
	f.Format = cmp.Or(f.Format, fenceFormat)
	f.Key = q.key
	f.Again = q.again
	f.Identity = q.sinks[0]
	return f
}

// putFence stores a claim or a tombstone and returns what the slot holds afterwards.
func (q sequence) putFence(ctx context.Context, number int, f fence) (slot, error) {
	if err := q.put(ctx, number, q.complete(f)); err != nil {
		return slot{}, err
	}
	s, err := q.read(ctx, number)
	if err == nil && s.free() {
		err = fmt.Errorf("commit record %s is missing after it was written", q.name(number))
	}
	return s, err
}

// putJSON creates a note unless it exists.
func putJSON(ctx context.Context, at stage.Notes, name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := at.PutNote(ctx, name, append(data, '\n')); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
