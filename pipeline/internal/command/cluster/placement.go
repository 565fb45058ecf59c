package cluster

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"sync"
	"time"
)

// This file decides how many tasks are in flight, and whether a worker or the coordinator runs each.

// minFanOut is the number of tasks in flight, unless the fleet or the plan calls for more.
const minFanOut = 64

func (c *coordination) slots() int {
	if c.Slots == nil {
		return 0
	}
	return c.Slots()
}

// fanOut returns how many tasks to keep in flight. A quarter of them wait, so that no slot does.
func (c *coordination) fanOut() int { return max(minFanOut, c.plan.Subtasks, c.slots()*5/4) }

// window is a semaphore whose size can change, as workers join and leave.
type semaphore struct {
	turn     sync.Mutex // held by the first waiter
	mu       sync.Mutex
	used     int
	released chan struct{} // closed by the next release; may be nil
}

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

// tryAcquire returns nil if it has succeeded, and otherwise a channel to wait on.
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

func (s *semaphore) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used--
	if s.released != nil {
		close(s.released)
		s.released = nil
	}
}

// place has a task executed, and waits for that. Workers are asked after a delay. The coordinator takes
// the task itself whenever it is idle, except for a moment after the workers were asked. The task's claim
// decides between them.
func (c *coordination) place(ctx context.Context, ref TaskRef, delay time.Duration) error {
	if c.RunHere == nil {
		return c.Dispatch(ctx, ref)
	}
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
				<-done // it can only report that the task was taken or withdrawn
				return err
			}
			idle = nil
		}
	}
}

// runHere is called with the idle token, and returns it.
func (c *coordination) runHere(ctx context.Context, ref TaskRef) error {
	defer func() { c.idle <- struct{}{} }()
	if !c.unclaimed(ref) {
		return errTaskTaken
	}
	err := c.RunHere(ctx, ref)
	if errors.Is(err, ErrDeclined) {
		return nil
	}
	return err
}

// unclaimed reports whether a task is known not to have been started.
func (c *coordination) unclaimed(ref TaskRef) bool {
	_, err := c.node.Store.FS.Stat(c.node.taskFile(ref, "claim"))
	return errors.Is(err, fs.ErrNotExist)
}

// declined reports whether the error of place shows a task that a worker has handed back, or that none
// could be asked for. That costs no retry, since the coordinator can run it. Each reason is logged once.
func (c *coordination) noteDeclined(ctx context.Context, ref TaskRef, err error) bool {
	if c.RunHere == nil || err == nil || ctx.Err() != nil || c.node.Stopped() {
		return false
	}
	if !errors.Is(err, ErrDeclined) && !c.unclaimed(ref) {
		return false
	}
	_, reason, _ := strings.Cut(err.Error(), ": ") // what precedes it names the task
	if _, repeated := c.declines.LoadOrStore(reason, true); !repeated {
		c.node.Log.Warn("a worker did not accept a task, so another will run it", "reason", reason)
	}
	return true
}

// longerDelay returns the delay of a task that has been declined again. Without one, the worker that
// declines would get most tasks, because it is never busy.
func longerDelay(last time.Duration) time.Duration {
	return min(2*last+250*time.Millisecond, 8*time.Second)
}
