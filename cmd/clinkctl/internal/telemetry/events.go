// Package telemetry writes the event stream and the Prometheus metrics file. Neither can fail a run.
package telemetry

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"syscall"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// Event is one line of --events, as described in docs/reference/json.md. It is derived from the
// journal and so contains no secrets.
type Event struct {
	At        time.Time         `json:"at"`
	Event     string            `json:"event"`
	Job       string            `json:"job,omitempty"`
	Run       runstate.Token    `json:"run,omitempty"`
	Key       string            `json:"key,omitempty"`
	Guarantee string            `json:"guarantee,omitempty"`
	Sinks     []string          `json:"sinks,omitempty"`
	Tables    int               `json:"tables,omitempty"`
	Table     string            `json:"table,omitempty"`
	Attempt   int               `json:"attempt,omitempty"`
	Host      string            `json:"host,omitempty"`
	Process   int               `json:"process,omitempty"`
	Subtasks  int               `json:"subtasks,omitempty"`
	Unit      *runstate.UnitID  `json:"unit,omitempty"`
	Decision  runstate.Decision `json:"decision,omitempty"`
	Outcome   runstate.Outcome  `json:"outcome,omitempty"`
	Already   bool              `json:"already,omitempty"`
	To        string            `json:"to,omitempty"`
	Artifact  string            `json:"artifact,omitempty"`
	As        string            `json:"as,omitempty"` // published name, if different
	Digest    string            `json:"digest,omitempty"`
	Rows      int64             `json:"rows,omitempty"`
	Rejected  int64             `json:"rejected,omitempty"`
	Bytes     int64             `json:"bytes,omitempty"`
	Why       string            `json:"why,omitempty"`
	Code      outcome.Code      `json:"code,omitempty"`
	Error     string            `json:"error,omitempty"`
	Next      string            `json:"next,omitempty"`
	Export    runstate.Token    `json:"export,omitempty"` // with per-checkpoint commits
	Final     bool              `json:"final,omitempty"`
}

// EventWriter writes the --events stream. A write error is reported once and never fails a run. A nil
// writer discards events.
type EventWriter struct {
	out     io.Writer     // nil after a write error
	timeout time.Duration // write timeout
	onError func(error)
}

// eventsTimeout is how long a run waits on a full pipe.
const eventsTimeout = 10 * time.Second

// NewEventWriter returns a writer of events to out. name identifies out in the log.
func NewEventWriter(out io.Writer, name string, log *slog.Logger) *EventWriter {
	return &EventWriter{out: out, timeout: eventsTimeout, onError: func(err error) {
		message.Warnf("not_recorded", "cannot write events; continuing without them").Log(log, "to", name, "error", err)
	}}
}

// OpenEventFile returns a writer that appends to the file name. If the file cannot be used, that is
// logged and the events are discarded.
func OpenEventFile(name string, log *slog.Logger) *EventWriter {
	e := NewEventWriter(nil, name, log)
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o644) // fails on a FIFO with no reader
	if err == nil && !isEventsFile(name) {
		err = errors.Join(errors.New("the file exists and is not an events file"), f.Close())
	}
	if err != nil {
		e.onError(err)
		return e
	}
	e.out = f
	if endsMidLine(name) {
		e.write([]byte("\n"))
	}
	return e
}

// isEventsFile reports whether it is safe to append: the file is empty, starts with an event, or is
// not a regular file.
func isEventsFile(name string) bool {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return true
	}
	f, err := os.Open(name)
	if err != nil {
		return true // it may be write-only
	}
	defer f.Close()
	begins := make([]byte, len(eventPrefix))
	_, err = io.ReadFull(f, begins)
	return err == nil && string(begins) == eventPrefix
}

// eventPrefix is how every event starts.
const eventPrefix = `{"at":"`

// endsMidLine reports whether the last line is incomplete, for example after a full disk.
func endsMidLine(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // read-only
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	var last [1]byte
	_, err = f.ReadAt(last[:], info.Size()-1)
	return err == nil && last[0] != '\n'
}

func (e *EventWriter) write(line []byte) {
	if e.out == nil {
		return
	}
	if f, ok := e.out.(*os.File); ok {
		_ = f.SetWriteDeadline(time.Now().Add(e.timeout)) // unsupported on regular files and standard output
	}
	if _, err := e.out.Write(line); err != nil {
		e.out = nil
		if !errors.Is(err, syscall.EPIPE) { // the reader has exited
			e.onError(err)
		}
	}
}

func (e *EventWriter) add(v Event) {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		e.onError(err)
		return
	}
	e.write(line.Bytes())
}

// Record writes the event for a journal record, if it has one.
func (e *EventWriter) Record(s *runstate.State, r runstate.Record) {
	if e == nil {
		return
	}
	b := s.Begun
	v := Event{At: r.At, Job: b.Job, Run: b.Run, Key: b.Key}
	if s.Begun.Chain != nil {
		v.Export, v.Final = s.Begun.Export(), s.Decision == runstate.Commit && s.Final()
	}
	switch {
	case r.Begun != nil:
		v.Event, v.Guarantee = "begun", b.Guarantee
		v.Tables = len(b.Streams)
		for _, sink := range b.OwnSinks() {
			v.Sinks = append(v.Sinks, sink.To)
		}
	case r.Attempt != nil:
		v.Event, v.Attempt, v.Host, v.Process, v.Subtasks = "attempt", r.Attempt.Number, r.Attempt.Host, r.Attempt.Process, r.Attempt.Subtasks
	case r.Prepared != nil:
		id := r.Prepared.ID()
		v.Event, v.Unit, v.Rows, v.Rejected = "prepared", &id, r.Prepared.Rows, r.Prepared.Rejected
		for _, h := range r.Prepared.Handles {
			v.Bytes += h.Bytes
		}
		v.Table = status.TableOf(b, id.Subtask)
	case r.Dropped != nil:
		v.Event, v.Unit, v.Why = "dropped", &r.Dropped.UnitID, r.Dropped.Why
	case r.Decided != nil:
		v.Event, v.Decision, v.Why = "decided", r.Decided.Decision, r.Decided.Why
	case r.Restaged != nil:
		h := r.Restaged
		v.Event, v.To, v.Artifact, v.As, v.Digest, v.Rows, v.Bytes = "restaged", h.Place, h.Name, h.As, h.Digest, h.Rows, h.Bytes
	case r.Finished != nil && s.Decision == runstate.Commit:
		h, _ := s.Handle(*r.Finished) // the journal rejects unknown handles
		v.Event, v.To, v.Artifact, v.As, v.Digest, v.Rows, v.Bytes = "published", h.Place, h.Name, h.As, h.Digest, h.Rows, h.Bytes
		if stream := b.Sinks[h.Sink].Stream; stream > 0 {
			v.Table = b.Streams[stream-1].Table
		}
	case r.Ended != nil:
		v.Event, v.Outcome, v.Rows, v.Rejected = "ended", r.Ended.Outcome, s.Rows(), s.Rejected()
	default:
		return
	}
	e.add(v)
}

// Results writes the events that have no journal record: failures and skipped runs.
func (e *EventWriter) Results(at time.Time, results []outcome.Result) {
	if e == nil {
		return
	}
	for _, r := range results {
		v := Event{At: at.UTC(), Job: r.Job, Run: r.Run, Key: r.Key}
		switch {
		case r.Code != outcome.Done:
			v.Event, v.Code, v.Error, v.Next = "failed", r.Code, r.WithoutValues().Error, r.Next.String()
		case r.UpToDate:
			v.Event = "up_to_date"
		case r.Already:
			v.Event, v.Outcome, v.Rows, v.Rejected, v.Already = "ended", r.Outcome, r.Rows, r.Rejected, true
		default:
			continue
		}
		e.add(v)
	}
}
