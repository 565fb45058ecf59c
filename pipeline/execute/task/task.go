package task

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Config is everything that staging needs. Rows are staged in units: a unit is one checkpoint of one
// subtask, with its source ranges and their files at every sink. The callbacks may be called
// concurrently.
type Config struct {
	Plan   plan.Plan
	Source source.Source
	Splits []runstate.Split
	Sinks  []*features.Sink // in plan order, each with a Stager

	Run      runstate.Token
	Attempt  int
	Rejected int64 // records that earlier units rejected; they count toward max_rejects
	Workers  int   // encoding goroutines, shared by the subtasks
	// Verifying means that the rows were exported before. Constraints are not tried again.
	Verifying bool

	Stop     <-chan struct{} // when closed, each subtask emits its current unit and returns
	Now      func() time.Time
	Progress func(subtask int, bytes, rows int64)
	Warn     func(...message.Message)
	// Emit receives each unit once it is durable at every sink. If it returns vfs.ErrFenced, the
	// unit is discarded. After any other error it stays staged, since it may have been recorded.
	Emit func(runstate.Unit) error
	// Aggregated receives the aggregates of the plan's checks for each unit with rows, before Emit does.
	// If it is nil, they are not computed.
	Aggregated func(runstate.Unit, transform.Partials) error
}

// Assignment is the work of one subtask.
type Assignment struct {
	Subtask    int
	Checkpoint int // number of its first unit
	Ranges     []runstate.Range
}

// Run stages the assignments concurrently. It returns publish.ErrStopped if cfg.Stop ended it early.
// If the plan commits per checkpoint, each subtask stages one unit.
func Run(ctx context.Context, cfg Config, work []Assignment) error {
	t, err := newTask(cfg)
	if err != nil {
		return err
	}

	var stopped atomic.Bool
	group, ctx := errgroup.WithContext(ctx)
	for _, a := range work {
		group.Go(func() error {
			s := t.newSubtask(a, cfg.Workers/len(work))
			runErr := s.run(ctx)
			discardErr := s.discard(ctx)
			err := s.locate(ctx, errors.Join(runErr, discardErr))

			// Hide a value that the plan does not publish. Leave alone a data error that only
			// arrived through the cancelled context: it may be about another table, with other
			// columns.
			cause, isData := errors.AsType[*format.DataError](context.Cause(ctx))
			fromContext := isData && errors.Is(err, cause)
			if !fromContext {
				err = t.Plan.Mask(err)
			}

			// A stop is not an error yet, so that the other subtasks finish their units.
			if s.stopped {
				stopped.Store(true)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}

	cfg.Warn(t.missing.warnings()...)
	if stopped.Load() {
		return publish.ErrStopped
	}
	return nil
}

// WriteEmpty stages a file without rows at every row sink, as one unit.
func WriteEmpty(ctx context.Context, cfg Config, subtask, checkpoint int) error {
	t, err := newTask(cfg)
	if err != nil {
		return err
	}

	s := t.newSubtask(Assignment{Subtask: subtask, Checkpoint: checkpoint}, 1)
	if err = s.openWriters(ctx); err == nil {
		err = s.prepare(ctx)
	}
	return errors.Join(err, s.discard(ctx))
}

// task is the state that the subtasks share.
type task struct {
	Config
	schema    *columnar.Schema
	partBytes int64 // target source bytes per part; 0 means one block

	rejects     int                              // index of the rejects sink, or -1
	rejected    atomic.Int64                     // rejected records in the whole run
	firstReject atomic.Pointer[format.DataError] // the error of the first record that this task rejected
	missing     missingColumns

	warnSmallFiles func() // warns, only once, that a partition had to be reopened
}

func newTask(cfg Config) (*task, error) {
	schema, err := cfg.Plan.Schema()
	if err != nil {
		return nil, err
	}

	t := &task{Config: cfg, schema: schema, rejects: -1}
	t.warnSmallFiles = sync.OnceFunc(func() {
		cfg.Warn(message.Warnf("small_files", "more partitions are in use than max_folders allows open, which produces extra small files; increase max_folders (--max-folders), and check that staging, or else $TMPDIR, is writable and has room for a checkpoint's rows"))
	})
	t.rejected.Store(cfg.Rejected)

	// All sinks encode the same parts, so use the largest part size that any of them asks for.
	for i, sink := range cfg.Plan.Sinks {
		if sink.Rejects {
			t.rejects = i
		} else if g := cfg.Sinks[i].Grouped; g != nil && !cfg.Plan.Copied {
			t.partBytes = max(t.partBytes, g.PartBytes())
		}
		if len(sink.PartitionBy) > 0 {
			t.partBytes = max(t.partBytes, partitionedPartBytes)
		}
	}
	return t, nil
}

// newSubtask returns the subtask for an assignment. It has the given number of workers, but at least
// one, and only one if the batches must be checked in source order.
func (t *task) newSubtask(a Assignment, workers int) *subtask {
	if t.Plan.Pairs() || t.sifts() {
		workers = 1 // a batch depends on those before it
	}

	s := &subtask{
		task:       t,
		number:     a.Subtask,
		checkpoint: a.Checkpoint,
		input:      input{work: slices.Clone(a.Ranges)},
		workers:    make([]worker, max(1, workers)),
	}
	for i := range s.workers {
		d := &s.workers[i].decoder
		d.screen = t.screener()
		d.verifying = t.Verifying
		if t.sifts() {
			d.sift = s.sift
		}
	}

	// The halves of an update must share a unit if rows can be removed, or if each unit commits
	// alone.
	s.extensible = t.Plan.Changelog() && (t.Plan.Pairs() || t.Plan.CommitCheckpoints)
	return s
}

func (t *task) stopRequested() bool {
	select {
	case <-t.Stop:
		return true
	default:
		return false
	}
}

// partitionedPartBytes is the minimum source size of a part that is divided among partitions.
// Smaller pieces compress poorly.
const partitionedPartBytes = 4 << 20

// Assign divides ranges among subtasks, in contiguous shares of about equal size.
func Assign(open []runstate.Range, subtasks int, size func(runstate.Range) int64) [][]runstate.Range {
	var total, done int64
	for _, r := range open {
		total += size(r)
	}

	work := make([][]runstate.Range, subtasks)
	for _, r := range open {
		// A range goes to the subtask whose share of the total contains the range's midpoint.
		midpoint := done + size(r)/2
		n := min(int(midpoint*int64(subtasks)/max(total, 1)), subtasks-1)
		work[n] = append(work[n], r)
		done += size(r)
	}
	return work
}
