// Package parts keeps the counter behind {part}, as a log beside a directory's commit records:
//
//	.clinkctl/parts-<digest of the series>-<n>
//
// The notes are numbered from 1, created with put-if-absent and never deleted. A run stages its files
// under the next free numbers, and reserves them with a note just before it creates its commit record.
// The numbers count as used if that record follows. Otherwise the next run fences the record's slot and
// takes the same numbers, so the last note alone determines the next number.
package parts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/sinks"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const noteFormat = 1

// reservation is one note. It covers the numbers from First up to, but not including, Next.
// One from Continue covers none.
type reservation struct {
	Format int             `json:"clinkctl_parts"`
	Run    runstate.Token  `json:"run"`
	Owner  json.RawMessage `json:"owner"` // see publish.Owner
	First  int64           `json:"first"`
	Next   int64           `json:"next"`
}

// ErrTaken means that the run must abort, and that a new one gets other numbers. It matches
// publish.ErrSlotLost.
var ErrTaken error = takenError{}

type takenError struct{}

func (takenError) Error() string        { return outcome.WhyPartsTaken }
func (takenError) Is(target error) bool { return target == publish.ErrSlotLost }

// Counter is one run's view of a series at one of its sinks.
type Counter struct {
	*process.Env
	Begun  *runstate.Begun
	Sinks  []*features.Sink // all of the run's
	Sink   int
	Naming filename.Naming
	Note   *int // the number of the last note; it starts as a hint, and every method updates it

	last reservation
}

func (c *Counter) prefix() string {
	_, digest, _ := strings.Cut(runstate.DigestOf([]byte(c.Naming.Series)), ":")
	return fmt.Sprintf("%s/parts-%.16s-", stage.Hidden, digest)
}

func (c *Counter) name(number int) string { return fmt.Sprintf("%s%06d", c.prefix(), number) }

// Read finds the last note. It modifies nothing.
func (c *Counter) Read(ctx context.Context) error {
	number, data, err := sinks.LastNote(ctx, c.Sinks[c.Sink], c.name, *c.Note)
	if err == nil && number == 0 {
		number, data, err = c.lastListed(ctx)
	}
	if err != nil {
		return fmt.Errorf("read the part counter: %w", err)
	}
	*c.Note = number
	c.last = reservation{}
	if number == 0 {
		return nil
	}
	if json.Unmarshal(data, &c.last) != nil || c.last.Format != noteFormat {
		return outcome.Failf(outcome.NeedsIntervention, "",
			"the part counter %s of %s is damaged, or a newer clinkctl wrote it; restore it, or delete it and set first_part to the next number",
			c.name(number), c.Begun.Sinks[c.Sink].To)
	}
	return nil
}

// lastListed finds the last note even if a cleanup has deleted the old ones.
func (c *Counter) lastListed(ctx context.Context) (highest int, data []byte, err error) {
	sink, prefix := c.Sinks[c.Sink], c.prefix()
	if sink.Tree == nil {
		return 0, nil, nil
	}
	err = sink.Tree.Walk(ctx, stage.Hidden, func(e stage.Entry) {
		if digits, ok := strings.CutPrefix(e.Name, prefix); ok {
			number, _ := strconv.Atoi(digits) // 0 for any other file
			highest = max(highest, number)
		}
	})
	if err != nil || highest == 0 {
		return 0, nil, err
	}
	return sinks.LastNote(ctx, sink, c.name, highest)
}

// Next returns the first number that no other run has committed or can commit without a new note.
func (c *Counter) Next(ctx context.Context) (int64, error) {
	if err := c.Read(ctx); err != nil {
		return 0, err
	}
	next := c.last.First
	if c.last.Next > c.last.First && c.last.Run != c.Begun.Run {
		used, err := c.settle(ctx, c.last)
		if err != nil {
			return 0, fmt.Errorf("check the part numbers of run %s: %w", c.last.Run, err)
		}
		if used {
			next = c.last.Next
		}
	}
	return max(next, c.Naming.FirstPart), nil
}

// settle reports whether another run has used its reservation. If not, it never will.
func (c *Counter) settle(ctx context.Context, r reservation) (used bool, _ error) {
	// A live run is about to commit and publish. Waiting spares it the fence, and keeps the files in order.
	wait := retry.Policy{
		Backoff: retry.Steps(50*time.Millisecond, 200*time.Millisecond, 500*time.Millisecond, time.Second),
		Sleep:   c.Retry.Sleep,
	}
	ended, err := wait.Poll(ctx, func() (bool, error) {
		trace, err := publish.EndAt(ctx, c.Sinks[c.Sink], r.Run)
		return trace != publish.NoTrace, err
	})
	if ended || err != nil {
		return true, err
	}
	mark, err := publish.FenceOwner(ctx, stage.Transaction{Run: r.Run, Owner: r.Owner}, features.Sinks(c.Sinks))
	if mark == nil && !errors.Is(err, publish.ErrSlotElsewhere) {
		return false, err
	}
	c.Log.Warn("an unfinished run has the preceding part numbers, so the receiver may see a gap until it is finished",
		"run", r.Run, "first", r.First, "last", r.Next-1, "destination", c.Begun.Sinks[c.Sink].To)
	return true, nil
}

// Check returns ErrTaken unless the numbers of the staged files are the next ones.
func (c *Counter) Check(ctx context.Context, staged []int64) error {
	next, err := c.Next(ctx)
	if err != nil {
		return err
	}
	for i, part := range staged {
		if part != next+int64(i) {
			return ErrTaken
		}
	}
	return nil
}

// Reserve is Check, after which no other run can use those numbers without fencing this one. It is
// idempotent. staged must not be empty.
func (c *Counter) Reserve(ctx context.Context, staged []int64) error {
	owner, err := publish.Owner(c.Begun)
	if err != nil {
		return err
	}
	ours := reservation{Format: noteFormat, Run: c.Begun.Run, Owner: owner, First: staged[0], Next: staged[0] + int64(len(staged))}
	data, err := json.Marshal(ours)
	if err != nil {
		return err
	}
	for {
		if err := c.Check(ctx, staged); err != nil {
			return err
		}
		if c.last.Run == ours.Run && c.last.Next >= ours.Next {
			return nil
		}
		*c.Note++
		if err := c.Sinks[c.Sink].PutNote(ctx, c.name(*c.Note), append(data, '\n')); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}
