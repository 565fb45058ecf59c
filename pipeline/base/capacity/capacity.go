// Package capacity compares the estimated size of an export with the room that disks and servers have
// for it. An estimate can be far too high, so a shortage is only ever a warning.
package capacity

import (
	"fmt"
	"math/bits"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
)

// Negligible is the size in bytes below which no server is asked for its limits.
const Negligible = 1 << 20

// Risk is a limit that a run may exceed.
type Risk struct {
	Check   string // the name of doctor's check
	problem string
	fix     advice.Text
}

// Warning returns the risk as a message.
func (r Risk) Warning() message.Message {
	return message.Warnf("capacity", "%s", r.problem).WithFix("%s", r.fix)
}

// Demand is the most that one run of a command reads. Sizes are in bytes.
type Demand struct {
	Bytes int64

	subject string // what has that size, for messages
	changes int64  // that may come in addition
	step    int64  // the job's step_bytes, or 0 if smaller steps would not lower Bytes
	inSteps bool
}

// OfExport returns the demand of a job without a log.
func OfExport(bytes int64) Demand { return Demand{Bytes: bytes, subject: "the export"} }

// SizeOf returns the estimated bytes of a snapshot's splits. It is 0 for files, whose runs can be resumed
// once there is space, and for key ranges, whose splits are not those of src.
func SizeOf(p plan.Plan, src source.Source, splits []runstate.Split) (bytes int64) {
	if p.Source.Traits().Resumable {
		return 0
	}

	for i, split := range splits {
		bytes += src.Size(runstate.Range{Split: i, From: split.From, To: split.To})
	}
	return bytes
}

// OfCopies returns the demand of the copies of a change capture job's window.
func OfCopies(p plan.Plan, copies []plan.TableCopy) Demand {
	options := p.Incremental.Changes
	d := Demand{subject: "the copy", inSteps: options.CopyInSteps}
	if table := (plan.Plan{Sinks: outline.TableSinks(p)}); table.OnlyMirrors() {
		d.step = options.StepBytes
	}

	var total, together int64
	var largestWhole plan.TableCopy
	for _, c := range copies {
		rest := c.Bytes - c.Done + c.Read
		total += rest

		// A copy that has begun in steps continues so without the option.
		if !d.inSteps && !c.Begins && c.Phase != plan.CopyWaiting {
			rest = min(rest, options.StepBytes)
		}
		d.Bytes += rest

		if c.Begins && c.Phase == plan.CopyComplete {
			together += c.Bytes
		}
		if c.Whole != "" && c.Bytes > largestWhole.Bytes {
			largestWhole = c
		}
	}
	if !d.inSteps || total <= options.StepBytes {
		return d
	}

	d.changes = options.StepBytes
	d.Bytes = max(options.StepBytes, largestWhole.Bytes, together)
	switch d.Bytes {
	case options.StepBytes:
		d.subject = "a step of the copy"
	case largestWhole.Bytes:
		d.subject = "the indivisible copy of table " + largestWhole.Table
		d.step = 0
	default: // as with foreign keys between the mirrors
		d.subject = "the copy of the tables that must commit together"
		d.step = 0
	}
	return d
}

// Undivided returns the risk of a copy that exceeds a step, if the job could copy in steps and does not.
func (d Demand) Undivided() []Risk {
	if d.inSteps || d.step == 0 || d.Bytes <= d.step {
		return nil
	}
	return []Risk{{
		Check:   "copy",
		problem: fmt.Sprintf("the copy has about %s, and starts over if it is interrupted", size(d.Bytes)),
		fix:     advice.Textf("to copy in resumable steps, between which readers see partial tables, %s", stepsOption.Set()),
	}}
}

// Log returns the risk that the source drops the job's position, because a setting limits the log that it
// keeps. How much it writes during a run is unknown, so the run's own size stands in for that. A limit of
// 0 means none.
func (d Demand) Log(name string, limit int64) []Risk {
	if limit == 0 || d.Bytes <= limit {
		return nil
	}
	return []Risk{{
		Check: "log limit",
		problem: fmt.Sprintf("%s has about %s, and must be repeated if the source writes more than %s of log meanwhile",
			d.subject, size(d.Bytes), size(limit)),
		fix: d.stepsOr(limit, advice.Plain("raise "+name)),
	}}
}

// Transaction returns the risk that a destination's setting rejects the run's transaction. A limit of 0
// means none.
func (d Demand) Transaction(to, name string, limit int64) []Risk {
	if limit == 0 || d.Bytes+d.changes <= limit {
		return nil
	}
	return []Risk{{
		Check:   "transaction size",
		problem: fmt.Sprintf("%s may need a transaction of %s, but %s allows %s", d.subject, size(d.Bytes+d.changes), to, size(limit)),
		fix:     d.stepsOr(limit/4, advice.Plain("raise "+name)), // the log can be twice as large as the rows
	}}
}

var stepsOption = advice.Value("commit", "checkpoint")

// stepsOr puts steps of at most the given size before another remedy, if they would help.
func (d Demand) stepsOr(most int64, other advice.Text) advice.Text {
	if d.step == 0 || most < Negligible {
		return other
	}

	powerOfTwo := int64(1) << (bits.Len64(uint64(most)) - 1)
	smaller := advice.Value("step_bytes", setting.Shown(setting.Bytes(powerOfTwo)))
	switch {
	case d.inSteps:
		return advice.Textf("%s, or %s", smaller.Set(), other)
	case d.step <= most:
		return advice.Textf("%s, or %s", stepsOption.Set(), other)
	}
	return advice.Textf("%s and %s, or %s", stepsOption.Set(), smaller, other)
}

func size(bytes int64) string {
	if bytes >= 10<<30 {
		return fmt.Sprintf("%d GiB", bytes>>30)
	}
	return fmt.Sprintf("%d MiB", bytes>>20)
}
