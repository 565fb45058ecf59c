package stage

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
)

// Optional interfaces of a Sink for verify, doctor and gc. Those commands report what they cannot
// check for lack of one.
type (
	// Unmaker is a Directory on a file system, where an empty directory can exist.
	Unmaker interface {
		// Unmake removes Hidden and its parents, if they are empty and a passive Open found them absent.
		Unmake(ctx context.Context) error
	}
	// SpaceReporter is a sink with a known capacity.
	SpaceReporter interface {
		// FreeSpace returns the bytes that can still be written, or errors.ErrUnsupported.
		FreeSpace(ctx context.Context) (int64, error)
	}
	// FileLocator is a record sink whose artifacts are Parquet files. The digest of an artifact
	// that is not exactly one file is the digest of its files' concatenated digests.
	FileLocator interface {
		// Locate returns where to read a published artifact, or ErrUnverifiable if the table no
		// longer refers to it, as after a compaction.
		Locate(ctx context.Context, name string) (store Store, paths []string, err error)
	}
	// RowComparer is a record sink that can read its rows back. Its Stager must write only to
	// Place.Spool.
	RowComparer interface {
		// CompareRows compares the destination with expected, in bounded memory and without modifying
		// it. expected is one export's source, staged again through this sink, in source order, under
		// a new run ID and in a temporary Place.Spool. published names the export's original
		// artifacts. It returns ErrUnverifiable if the rows can no longer be read.
		CompareRows(ctx context.Context, schema *columnar.Schema, published []string, expected []runstate.Handle) (RowDiff, error)
	}
	// Droppable is a record sink whose receipts outlive its table.
	Droppable interface {
		// Dropped reports whether the table was absent when the sink was opened, as it also is before
		// its first run. A table that has an ID opens without existing; only CheckSchema creates it.
		Dropped() bool
	}
	// Revertible is a table whose commits can be undone while its commit records stay.
	Revertible interface {
		// RolledBack reports whether a run's rows were committed and the table has since been set back
		// to before that commit. Without evidence, as after snapshots have expired, it returns false.
		RolledBack(ctx context.Context, run runstate.Token) (bool, error)
	}

	// Populated is a table whose rows can outlive its ID and commit records, or the reverse.
	Populated interface {
		// HasRows reports whether the table exists and has a row. It returns ErrUnverifiable if the
		// role may not read the table.
		HasRows(ctx context.Context) (bool, error)
	}

	// Collector is a sink that keeps bookkeeping which Sweep does not remove.
	Collector interface {
		// Garbage lists the items that no run, live or interrupted, can need again.
		Garbage(ctx context.Context) ([]Found, error)
		// Collect removes one of them. It is idempotent.
		Collect(ctx context.Context, item Found) error
	}
)

// ErrUnverifiable means that the evidence is gone for a legitimate reason, such as retention.
var ErrUnverifiable = errors.New("cannot be verified")

// HasID reports whether a sink that was opened with Place.Passive has an ID.
func HasID(s Sink) bool { return !strings.HasSuffix(FolderOf(s.Identity()), ":") }

// ScratchAge is the age after which a probe or temporary note, which lives for seconds, is garbage.
const ScratchAge = 24 * time.Hour

// DoctorScratch returns the name under which doctor writes its test files.
func DoctorScratch(run runstate.Token) string { return Hidden + "/doctor-" + string(run) }

// RowDiff is the result of a comparison of rows, or of keys at an upsert sink.
type RowDiff struct {
	Compared int64    // expected rows, or distinct keys
	Missing  int64    // expected but absent
	Altered  int64    // present with other values
	Extra    int64    // duplicated, or present although deleted
	Examples []string // a few of the differences, for messages
	Mutable  bool     // a later run may legitimately have changed the rows
}

// Diagnosis is the result of Backend.Diagnose.
type Diagnosis struct {
	Checks []Check
	Limits Limits // as Limited would report them
	// Condition is what a file destination reports as a Conditional.
	Condition string
}

// Check is one condition that doctor has tested.
type Check struct {
	Name    string       // what was tested, such as "connection" or "INSERT privilege"
	Detail  advice.Text  // what was found
	Fix     advice.Text  // what to do; empty if the check passed
	Warning bool         // with Fix: a run would still work
	Code    message.Code // of the message that a run would give, if any
}

// Pass records a condition that holds.
func (d *Diagnosis) Pass(name, detail string) {
	d.Checks = append(d.Checks, Check{Name: name, Detail: advice.Plain(detail)})
}

// Warn records a risk that does not prevent a run.
func (d *Diagnosis) Warn(name, detail, fix string) {
	d.Checks = append(d.Checks, Check{Name: name, Detail: advice.Plain(detail), Fix: advice.Plain(fix), Warning: true})
}

// Fail records a problem that would make a run or its recovery fail.
func (d *Diagnosis) Fail(name, detail, fix string) {
	d.Checks = append(d.Checks, Check{Name: name, Detail: advice.Plain(detail), Fix: advice.Plain(fix)})
}

// Report is Warn or, for a message.Failure, Fail.
func (d *Diagnosis) Report(name string, m message.Message) {
	d.Checks = append(d.Checks, Check{Name: name, Detail: m.Text, Fix: m.Fix, Warning: m.Level != message.Failure, Code: m.Code})
}

// WarnOf records a warning that a run would give. fix applies if it has none of its own.
func (d *Diagnosis) WarnOf(name string, m message.Message, fix string) {
	m.Fix = m.Fix.Or(advice.Plain(fix))
	d.Report(name, m)
}

// Message returns a check that has not passed as the warning that a run gives.
func (c Check) Message() message.Message {
	return message.Message{Code: cmp.Or(c.Code, message.OfSource), Level: message.Warning, Text: c.Detail, Fix: c.Fix}
}

// Try records the outcome of an operation and reports whether it succeeded.
func (d *Diagnosis) Try(name string, err error, fix string) bool {
	if err != nil {
		d.Fail(name, err.Error(), fix)
		return false
	}
	d.Pass(name, "")
	return true
}
