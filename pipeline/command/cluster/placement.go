package cluster

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
)

// This file decides how many tasks are in flight, and whether a worker or the coordinator runs each.

// minFanOut is the number of tasks in flight, unless the fleet or the plan calls for more.
const minFanOut = 64

// slots returns how many tasks all workers together can run at once, or 0 if that is unknown.
func (c *coordination) slots() int {
	if c.Slots == nil {
		return 0
	}
	return c.Slots()
}

// fanOut returns how many tasks to keep in flight. That is at least a quarter more than the workers
// can run at once, so that a worker finds its next task already queued.
func (c *coordination) fanOut() int { return max(minFanOut, c.plan.Subtasks, c.slots()*5/4) }

// semaphore limits the tasks in flight. Its size can change as workers join and leave.
type semaphore struct {
	turn     sync.Mutex // held by the first waiter
	mu       sync.Mutex // guards used and released
	used     int
	released chan struct{} // closed by the next release; may be nil
}

// acquire waits until fewer than size() permits are in use, and takes one. It calls size again at
// intervals, because the size can grow without a release.
func (s *semaphore) acquire(ctx context.Context, size func() int) error {
	s.turn.Lock()
	defer s.turn.Unlock()

	for ctx.Err() == nil {
		released := s.tryAcquire(size())
		if released == nil {
			return nil
		}
		select {
		case <-released:
		case <-ctx.Done():
		case <-time.After(clusterPoll):
		}
	}
	return ctx.Err()
}

// tryAcquire takes a permit and returns nil if one is free. Otherwise it returns a channel that the
// next release closes.
func (s *semaphore) tryAcquire(size int) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.used < size {
		s.used++
		return nil
	}

	s.released = make(chan struct{})
	return s.released
}

// release returns a permit and wakes the first waiter.
func (s *semaphore) release() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.used--
	if s.released != nil {
		close(s.released)
		s.released = nil
	}
}

// place has a task executed, by a worker or by the coordinator itself, and waits until it ends. The
// task is offered to the workers after delay. The coordinator takes the task whenever it is idle,
// except for a moment after the offer. If both try, the one that creates the task's claim file runs
// it. If c.RunHere is nil, only the workers are asked, without a delay.
func (c *coordination) place(ctx context.Context, ref TaskRef, delay time.Duration) error {
	if c.RunHere == nil {
		return c.Dispatch(ctx, ref)
	}

	// During the delay, only the coordinator can take the task.
	if delay > 0 {
		select {
		case <-c.idle:
			return c.runHere(ctx, ref)
		case <-time.After(delay):
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	wanted, withdraw := context.WithCancel(ctx)
	defer withdraw()
	done := make(chan error, 1)
	go func() { done <- c.Dispatch(wanted, ref) }()

	// Give the workers a head start: idle is nil, which disables its case, until that has passed.
	var idle <-chan struct{}
	headStart := time.After(clusterPoll)
	for {
		select {
		case err := <-done:
			return err
		case <-headStart:
			idle = c.idle
		case <-idle:
			if err := c.runHere(ctx, ref); !errors.Is(err, errTaskTaken) {
				withdraw()
				<-done // Dispatch can only report that the task was taken or withdrawn
				return err
			}
			idle = nil // a worker has the task, so only wait for Dispatch
		}
	}
}

// runHere executes a task in this process. It returns errTaskTaken if a worker may have started the
// task. The caller must have taken the token from c.idle, and runHere puts it back.
func (c *coordination) runHere(ctx context.Context, ref TaskRef) error {
	defer func() { c.idle <- struct{}{} }()

	if !c.unclaimed(ref) {
		return errTaskTaken
	}

	err := c.RunHere(ctx, ref)
	if errors.Is(err, ErrDeclined) {
		// No worker is more likely to succeed than the coordinator, so the result that the task has
		// stored stands.
		return nil
	}
	return err
}

// unclaimed reports whether a task is known not to have been started.
func (c *coordination) unclaimed(ref TaskRef) bool {
	_, err := c.node.Store.FS.Stat(c.node.taskFile(ref, "claim"))
	return errors.Is(err, fs.ErrNotExist)
}

// noteDeclined reports whether err, an error of place, means that a worker has handed the task back
// or that no worker has started it. It logs each such reason once. A declined task does not use up
// a retry, since the coordinator can run it. The result is therefore false if c.RunHere is nil or
// the coordinator is stopping.
func (c *coordination) noteDeclined(ctx context.Context, ref TaskRef, err error) bool {
	if c.RunHere == nil || err == nil || ctx.Err() != nil || c.node.Stopped() {
		return false
	}
	if !errors.Is(err, ErrDeclined) && !c.unclaimed(ref) {
		return false
	}

	reason := dispatchReason(err)
	if _, repeated := c.declines.LoadOrStore(reason, true); !repeated {
		message.Warnf("retrying", "a worker did not accept a task, so another will run it").Log(c.node.Log, "reason", reason)
	}
	return true
}

// longerDelay returns how long to wait before a declined task is offered again, given the last
// delay. Without a delay, the worker that declines would get most tasks, because it is never busy.
func longerDelay(last time.Duration) time.Duration {
	return min(2*last+250*time.Millisecond, 8*time.Second)
}

// dispatchReason returns why a dispatch has failed. Its error names the task, and wraps the reason.
func dispatchReason(err error) string { return cmp.Or(errors.Unwrap(err), err).Error() }
