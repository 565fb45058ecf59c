package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A database snapshot is staged in two phases, each with at most Plan.Subtasks connections. First the
// coordinator, on the connection that holds the snapshot, and remote tasks take its large splits from
// one queue. Then the coordinator stages whatever is left, as a local run would.
//
// A task reads one split in the coordinator's exported snapshot. After locking the table, it compares
// the server's start time, the visible transactions, the table's OID and its output settings with the
// coordinator's, and checks that the coordinator's transaction is still open. Its units are journaled
// only once it has read the whole split, because a query's row order cannot be repeated.

// splitsPerConnection limits how finely a table is divided. Having more than one split per
// connection lets a fast worker take more of the table.
const splitsPerConnection = 4

// snapshotExporter returns a stream's source if remote tasks may be able to join its snapshot, and
// otherwise nil.
func (c *coordination) snapshotExporter(s *streams.Stream) remote.Exporter {
	// The plan of one of many tables has only its share of the subtasks, so use the job's number.
	own := s.Plan
	own.Subtasks = c.plan.Subtasks
	if c.plan.Indivisible() != "" || own.Indivisible() != "" {
		return nil
	}

	e, _ := s.Source.(remote.Exporter)
	return e
}

// splitSnapshot returns the splits of a table. It divides a large table more finely than a local
// run does, as long as each split remains large enough for a task.
func (c *coordination) splitSnapshot(ctx context.Context, s *streams.Stream, e remote.Exporter) ([]runstate.Split, error) {
	splits, err := s.Source.Split(ctx)
	var bytes int64
	for i := range splits {
		bytes += s.Source.Size(runstate.Range{Split: i, To: runstate.Unknown})
	}

	n := min(int(bytes/remote.MinTaskBytes), splitsPerConnection*c.plan.Subtasks)
	if err != nil || n <= len(splits) {
		return splits, err
	}
	return e.SplitInto(ctx, n)
}

// exportedSplit is a split that any worker can stage.
type exportedSplit struct {
	*dispatcher
	whole []runstate.Range // a single range that covers the split
	bytes int64
}

// stageSnapshot stages the open ranges of a database snapshot, in the two phases described above.
func (c *coordination) stageSnapshot(ctx context.Context, active *run.Active, all []*streams.Stream, open []runstate.Range) error {
	splits, err := c.exportSplits(ctx, active, all, open)
	if err != nil {
		return err
	}

	// The coordinator takes the first split itself, so a single split leaves nothing for workers.
	if len(splits) < 2 {
		return run.Local{}.Stage(ctx, active, all, open)
	}

	c.node.Progress.Combine()
	for _, s := range all {
		c.node.Progress.Assign(s.FirstSplit, s.Size(s.OpenRanges(open)))
	}
	if err := c.stageExported(ctx, active, splits); err != nil {
		return err
	}

	// In the second phase, stage whatever the journal still lacks.
	open = active.State().Open()
	var unfinished []*streams.Stream
	for _, s := range all {
		if rest := s.OpenRanges(open); len(rest) > 0 {
			c.node.Progress.Assign(s.FirstSplit, -s.Size(rest)) // Local.Stage adds these bytes again
			unfinished = append(unfinished, s)
		}
	}
	return run.Local{}.Stage(ctx, active, unfinished, open)
}

// exportSplits shares the snapshot with other processes, and returns the splits that are worth a
// task, the largest first. It skips the tables that cannot be shared or whose splits are small.
func (c *coordination) exportSplits(
	ctx context.Context, active *run.Active, all []*streams.Stream, open []runstate.Range,
) (splits []exportedSplit, _ error) {
	for _, s := range all {
		e := c.snapshotExporter(s)
		ranges := s.OpenRanges(open)
		if e == nil || s.Size(ranges) < minSplitBytes*int64(len(ranges)) {
			continue
		}

		exported, err := e.Export(ctx)
		if err != nil {
			return nil, streams.Named(s.Table, err)
		}
		if exported == nil {
			continue
		}

		d, err := c.newDispatcher(ctx, active, s)
		if err != nil {
			return nil, err
		}
		d.exported = exported
		for whole := range slices.Chunk(ranges, 1) {
			splits = append(splits, exportedSplit{dispatcher: d, whole: whole, bytes: s.Size(whole)})
		}
	}

	slices.SortStableFunc(splits, func(a, b exportedSplit) int { return cmp.Compare(b.bytes, a.bytes) })
	return splits, nil
}

// stageExported runs the first phase, in which the coordinator and remote tasks take splits from
// one queue. Each failure to have a split staged remotely takes one connection out of use, and the
// phase ends early if only the coordinator's connection remains. Splits that are left unstaged are
// not an error, because the second phase reads them.
func (c *coordination) stageExported(ctx context.Context, active *run.Active, splits []exportedSplit) error {
	defer stall.Wait(ctx, "hear from the workers that read source", c.plan.Source.Path)()

	// The first split is reserved for the coordinator.
	queue := make(chan exportedSplit, len(splits))
	for _, s := range splits[1:] {
		queue <- s
	}
	close(queue)

	var failed atomic.Int64
	tasks := int64(c.plan.Subtasks - 1)
	stageHere := active.RangeStager()
	group, ctx := errgroup.WithContext(ctx)

	// The coordinator holds the idle token while it reads, so that it does not also run a task.
	<-c.idle
	group.Go(func() error {
		defer func() { c.idle <- struct{}{} }()
		for s, ok := splits[0], true; ok && failed.Load() < tasks; s, ok = <-queue {
			if err := stageHere(ctx, s.stream, s.whole); err != nil {
				return err
			}
		}
		return nil
	})

	// Each of the other connections is used by one remote task at a time.
	for range tasks {
		group.Go(func() error {
			for s := range queue {
				err := streams.Named(s.stream.Table, s.stage(ctx, s.whole))
				if err == nil {
					continue
				}

				// Bad data or a shutdown ends the run. Any other failure ends only this goroutine.
				_, badData := errors.AsType[*format.DataError](err)
				if badData || ctx.Err() != nil || c.node.Stopped() {
					return err
				}
				if failed.Add(1) == 1 {
					message.Warnf("retrying", "a worker could not read its part of the snapshot, so the coordinator will read it").
						Log(c.node.Log, "run", active.ID(), "error", err)
				}
				break
			}
			return nil
		})
	}

	return group.Wait()
}

// importSplit opens a task's split of the coordinator's snapshot on a worker. The caller closes the
// source. A failure to join the snapshot is marked as a refusal, so the task is not retried, unless
// the worker declines it for lack of settings or credentials.
func (node *Node) importSplit(ctx context.Context, p plan.Plan, split json.RawMessage) (source.Source, error) {
	src, _, err := node.Catalog.Sources().Find(ctx, p)
	if err != nil {
		return nil, err
	}

	err = errors.ErrUnsupported
	if importer, ok := src.(remote.Importer); ok {
		err = importer.Import(ctx, split)
	}
	if err != nil {
		source.Close(src)
		return nil, stage.Refuse(fmt.Errorf("import the snapshot: %w", err))
	}

	return src, nil
}
