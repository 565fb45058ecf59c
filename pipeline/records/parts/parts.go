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

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// noteFormat is the version of a reservation's JSON form.
const noteFormat = 1

// reservation is the content of one note, a small immutable file at the destination. It reserves
// the part numbers from First up to, but not including, Next. They count as used only if Run
// commits. A reservation that Continue has written covers no numbers.
type reservation struct {
	Format int             `json:"clinkctl_parts"`
	Run    runstate.Token  `json:"run"`
	Owner  json.RawMessage `json:"owner"` // see publish.Owner
	First  int64           `json:"first"`
	Next   int64           `json:"next"`
}

// ErrTaken means that the part numbers of a run's staged files are no longer the next ones. The run
// must abort, and a new run gets other numbers. The error matches publish.ErrSlotLost.
var ErrTaken error = takenError{}

type takenError struct{}

func (takenError) Error() string        { return outcome.WhyPartsTaken }
func (takenError) Is(target error) bool { return target == publish.ErrSlotLost }

// Counter is one run's view of the counter for a series of file names at one of its sinks. The
// counter is a log of numbered notes, of which the last determines the next part number.
type Counter struct {
	*process.Env
	Begun  *runstate.Begun
	Sinks  []*features.Sink // all sinks of the run
	Sink   int              // the index of the sink that has the counter
	Naming filename.Naming
	Note   *int // the number of the last note; it starts as a hint, and every method updates it

	last reservation // the content of the last note, as of the latest Read
}

// prefix returns the name of the series' notes, without their number.
func (c *Counter) prefix() string {
	_, digest, _ := strings.Cut(runstate.DigestOf([]byte(c.Naming.Series)), ":")
	return fmt.Sprintf("%s/parts-%.16s-", stage.Hidden, digest)
}

func (c *Counter) name(number int) string { return fmt.Sprintf("%s%06d", c.prefix(), number) }

// Read loads the last note into the Counter. It modifies nothing at the destination.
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
		return outcome.Failf(outcome.NeedsIntervention, nil,
			"the part counter %s of %s is damaged, or a newer clinkctl wrote it; restore it, or delete it and set first_part to the next number",
			c.name(number), c.Begun.Sinks[c.Sink].To).Because(cause.Damaged)
	}
	return nil
}

// lastListed returns the number and content of the last note by listing the directory, which works
// even if a cleanup has deleted the old notes. The number is 0 if there is no note, or the sink
// cannot list its files.
func (c *Counter) lastListed(ctx context.Context) (highest int, data []byte, err error) {
	sink, prefix := c.Sinks[c.Sink], c.prefix()
	if sink.Directory == nil {
		return 0, nil, nil
	}

	err = sink.Directory.Walk(ctx, stage.Hidden, func(e stage.Entry) {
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

// Next returns the first part number that no other run has committed or can commit without a new
// note. To be sure of that, it may wait for another run or keep that run from committing.
func (c *Counter) Next(ctx context.Context) (int64, error) {
	if err := c.Read(ctx); err != nil {
		return 0, err
	}

	// The numbers of the last reservation are free, unless another run has used them.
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

// settle reports whether another run has used its reservation. If that run has not committed after
// a short wait, settle fences it, so that it can never commit and the numbers are free.
func (c *Counter) settle(ctx context.Context, r reservation) (used bool, _ error) {
	// A live run is about to commit and publish. Waiting spares it the fence, and keeps the files
	// in order.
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

	// FenceOwner returns the run's commit record (mark) if the run has already committed.
	mark, err := publish.FenceOwner(ctx, stage.Transaction{Run: r.Run, Owner: r.Owner}, features.Sinks(c.Sinks))
	if mark == nil && !errors.Is(err, publish.ErrSlotElsewhere) {
		return false, err
	}

	// The run has committed without finishing, or it cannot be fenced because its commit record
	// belongs at another destination. In both cases its numbers cannot be reused.
	message.Warnf("part_gap", "an unfinished run has the preceding part numbers, so the receiver may see a gap until it is finished").
		Log(c.Log, "run", r.Run, "first", r.First, "last", r.Next-1, "destination", c.Begun.Sinks[c.Sink].To)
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

// Reserve reserves the part numbers of the staged files, after which no other run can use them
// without fencing this run. Like Check, it returns ErrTaken unless they are the next numbers. It is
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

	// If another process writes the next note first, check the numbers again.
	for {
		if err := c.Check(ctx, staged); err != nil {
			return err
		}
		if c.last.Run == ours.Run && c.last.Next >= ours.Next {
			return nil // this run has already reserved the numbers
		}

		*c.Note++
		if err := c.Sinks[c.Sink].PutNote(ctx, c.name(*c.Note), append(data, '\n')); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}
