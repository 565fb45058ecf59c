package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"sync"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/internal/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/remote"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A remote task stages some ranges of a run. It never journals, publishes or sweeps. Its files are
// in <job>/<run>/tasks/<subtask>/:
//
//	task      written by the coordinator; creating it allocates the subtask number
//	claim     written by the only execution that may use the number
//	unit-<n>  a prepared checkpoint, for the coordinator to journal
//	progress  advisory
//	result    how the execution ended
const TasksDir = "tasks"

// TaskRef identifies a remote task in the shared state.
type TaskRef struct {
	Job     string         `json:"job"`
	Run     runstate.Token `json:"run"`
	Subtask int            `json:"subtask"`
}

// errTaskTaken is the error of RunTask for a task that another execution has claimed.
var errTaskTaken = errors.New("has already been started")

func (node *Node) taskFile(ref TaskRef, name string) string {
	return path.Join(node.Store.Dir, ref.Job, string(ref.Run), TasksDir, strconv.Itoa(ref.Subtask), name)
}

func unitFile(checkpoint int) string { return "unit-" + strconv.Itoa(checkpoint) }

// taskSpec describes a task. Its size does not depend on that of the run.
type taskSpec struct {
	Submission runstate.Token    `json:"submission"`
	Lease      int               `json:"lease"` // the coordinator's; the task is obsolete without it
	Attempt    int               `json:"attempt"`
	Key        string            `json:"key,omitempty"`
	Plan       json.RawMessage   `json:"plan"`
	Sinks      []runstate.SinkID `json:"sinks"`
	Head       []byte            `json:"head"`
	Rejected   int64             `json:"rejected,omitempty"`
	Ranges     []runstate.Range  `json:"ranges"`
	Splits     []runstate.Split  `json:"splits"`           // from the first range's to the last one's
	Source     json.RawMessage   `json:"source"`           // fingerprint of those splits
	Probes     map[int]string    `json:"probes,omitempty"` // by sink

	// A worker of a release that lacks these fields refuses the task, and the coordinator does its work.
	Snapshot json.RawMessage `json:"snapshot,omitempty"` // in place of Source, for remote.Importer
	Scan     *remote.Scan    `json:"scan,omitempty"`     // in place of staging
	Check    bool            `json:"check,omitempty"`    // likewise; see AskWorker
}

// taskResult carries a task's error to the coordinator, with what determines its exit code.
type taskResult struct {
	Warnings []string          `json:"warnings,omitempty"`
	Error    string            `json:"error,omitempty"`
	Data     *format.DataError `json:"data,omitempty"`
	Value    []byte            `json:"value,omitempty"`  // Data.Value, which need not be UTF-8
	Causes   []string          `json:"causes,omitempty"` // keys of permanentErrors

	SplitRead bool            `json:"split_read,omitempty"` // the units cover taskSpec.Snapshot
	Scanned   json.RawMessage `json:"scanned,omitempty"`
}

// permanentErrors are the errors, besides bad data, that another worker would meet too.
var permanentErrors = map[string]error{
	"changed":       source.ErrChanged,
	"unpublishable": stage.ErrUnpublishable,
	"refused":       stage.ErrRefused,
	"busy":          stage.ErrBusy,
}

func (r *taskResult) setError(err error) {
	r.Error = err.Error()
	if errors.As(err, &r.Data) {
		r.Value = []byte(r.Data.Value)
	}
	for name, cause := range permanentErrors {
		if errors.Is(err, cause) {
			r.Causes = append(r.Causes, name)
		}
	}
}

func (r taskResult) permanent() bool { return r.Data != nil || len(r.Causes) > 0 }

func (r taskResult) err() error {
	switch {
	case r.Data != nil:
		r.Data.Value = string(r.Value)
		advice.Summarize(r.Data, outcome.InvalidData) // its own summary stays with the worker
		return r.Data
	case r.Error != "":
		return &taskError{r.Error, r.Causes}
	}
	return nil
}

type taskError struct {
	text   string
	causes []string
}

func (e *taskError) Error() string { return e.text }

func (e *taskError) Is(target error) bool {
	return slices.ContainsFunc(e.causes, func(name string) bool { return permanentErrors[name] == target })
}

// RunTask executes a task of Coordination.Dispatch, at most once. When Stop closes, it ends after
// the current checkpoint. Staging errors go to the coordinator through the state, so the returned
// error never quotes a row. It is ErrDeclined if another worker might succeed.
func (node *Node) RunTask(ctx context.Context, ref TaskRef) error {
	state, err := node.clusterState()
	if err != nil {
		return err
	}
	var spec taskSpec
	if err := node.getJSON(node.taskFile(ref, "task"), &spec); err != nil {
		return fmt.Errorf("worker %s: %w", node.Process.Host, err)
	}
	claim := fmt.Sprintf("%s %d %s", node.Process.Host, node.Process.PID, rand.Text())
	err = node.putJSON(node.taskFile(ref, "claim"), claim)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("task %d of run %s %w", ref.Subtask, ref.Run, errTaskTaken)
	}
	if err != nil {
		return err
	}
	var result taskResult
	if spec.Check || spec.Scan != nil {
		if spec.Check {
			err = node.checkTask(ctx, spec)
		} else {
			result.Scanned, err = node.scanTask(ctx, spec)
		}
		if err != nil {
			result = taskResult{Error: outcome.WithoutValues(err)}
		}
		return node.endTask(ref, result, err)
	}
	stopPolling := node.stopWhen(func() bool {
		if progress := node.Progress.Snapshot().Share; progress != (outcome.Share{}) {
			text, _ := json.Marshal(progress)                       // cannot fail
			_ = state.Replace(node.taskFile(ref, "progress"), text) // advisory
		}
		lease, err := state.Lease(path.Join(node.Store.Dir, ref.Job, string(ref.Run)))
		return err == nil && lease != spec.Lease
	})
	defer stopPolling()
	var mu sync.Mutex
	err = node.stageTask(ctx, ref, spec, func(warnings []string) {
		mu.Lock()
		defer mu.Unlock()
		result.Warnings = append(result.Warnings, warnings...)
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	stopped := errors.Is(err, publish.ErrStopped)
	if spec.Snapshot != nil {
		result.SplitRead = err == nil
		stopped = node.Stopped() // which interrupts the query
	}
	if err != nil && !stopped {
		result.setError(fmt.Errorf("worker %s: %w", node.Process.Host, err))
	}
	return node.endTask(ref, result, err)
}

// endTask stores the result of a task that has ended with failure, which may be nil.
func (node *Node) endTask(ref TaskRef, result taskResult, failure error) error {
	if err := node.putJSON(node.taskFile(ref, "result"), result); err != nil {
		return err
	}
	if cause.OfProcess(failure) {
		return node.decline(failure)
	}
	return nil
}

func (node *Node) stageTask(ctx context.Context, ref TaskRef, spec taskSpec, warn func([]string)) (err error) {
	if node.Stopped() || len(spec.Ranges) == 0 {
		return publish.ErrStopped
	}
	cfg := task.Config{
		Splits:   spec.Splits,
		Run:      ref.Run,
		Attempt:  spec.Attempt,
		Rejected: spec.Rejected,
		Workers:  node.Workers,
		Stop:     node.Stop,
		Now:      node.Retry.Now,
		Warn:     warn,
		Progress: func(_ int, bytes, rows int64) { node.Progress.Read(0, bytes, rows) },
	}
	if cfg.Plan, err = decodeSharedPlan(spec.Plan); err != nil {
		return err
	}
	cfg.Plan, err = node.WithEnv(cfg.Plan)
	if err != nil {
		return err
	}
	cfg.Plan.Vars = cfg.Plan.RunVars(spec.Key, ref.Run)
	_, hasRecordSink := cfg.Plan.Records()
	if hasRecordSink || spec.Snapshot != nil {
		s, err := node.loadSubmission(spec.Submission)
		if err != nil {
			return err
		}
		cfg.Plan.Source.URL, cfg.Plan.Source.URLEnv = s.Plan.Source.URL, s.Plan.Source.URLEnv
	}
	if spec.Snapshot != nil {
		cfg.Source, err = node.importSplit(ctx, cfg.Plan, spec.Snapshot)
	} else { // the coordinator has already reported the source's warnings
		cfg.Source, _, err = node.Catalog.Sources().Reopen(ctx, cfg.Plan, spec.Source, spec.Splits, nil)
	}
	if err != nil {
		return err
	}
	defer source.Close(cfg.Source)
	var opened []*features.Sink
	defer func() { err = errors.Join(err, sinks.CloseAll(opened)) }()
	for i, id := range spec.Sinks {
		sink, err := node.Sinks.Reopen(ctx, cfg.Plan.Sinks[i].Place().Of(ref.Run), id)
		if err != nil {
			return fmt.Errorf("destination %s: %w", id.To, err)
		}
		if s := sink.ProbeSharer; s != nil {
			s.UseProbeResult(spec.Probes[i])
		}
		opened = append(opened, sink)
	}
	if cfg.Sinks, err = node.Sinks.WithStagers(cfg.Plan, ref.Run, opened, spec.Head); err != nil {
		return err
	}
	first := spec.Ranges[0].Split
	cfg.Emit = func(u runstate.Unit) error {
		u.Ranges = streams.ShiftSplits(u.Ranges, first)
		defer node.Progress.Prepared()
		return node.putJSON(node.taskFile(ref, unitFile(u.Checkpoint)), u)
	}
	assignment := task.Assignment{Subtask: ref.Subtask, Checkpoint: 1, Ranges: streams.ShiftSplits(spec.Ranges, -first)}
	return task.Run(ctx, cfg, []task.Assignment{assignment})
}
