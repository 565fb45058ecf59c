package sqldb

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// local has the methods of a table's snapshot that do not use the server.
type local interface {
	Bind(ctx context.Context, p plan.Plan) error
	Head(ctx context.Context) ([]byte, error)
	Copies(ctx context.Context) (bool, error)
	Size(r runstate.Range) int64
	Check(ctx context.Context, ranges []runstate.Range) ([]message.Message, error)
	Held() *cursorcheck.Hold
	Recent() int64
	LogWaits(log *slog.Logger)
	source.Locator
	typemap.Described
	features.SourceReviewer
	features.RowSecured
}

// table is the source for one table of a snapshot that many tables share. Most of its methods
// forward to the snapshot method of the same name through alone, which waits until no other table
// uses the server.
//
// The source of a single-table job ends its snapshot to choose and check a cursor's bounds. A shared
// snapshot must not end, so settleAll does that work beforehand and stores the results here.
type table struct {
	local
	s        *snapshot
	set      *tables // the source of all tables, which controls access to the server
	attached *Member // as Catalog.Attach has left it

	low      string           // the cursor position after which this run starts
	proposal *proposal        // nil if the cursor cannot advance
	high     *columnar.Int128 // the cursor's upper bound
	times    timesFunc        // returns the server's times from before the shared snapshot
	note     string           // with noteErr, the result of cursorLimit
	noteErr  error
}

var _ interface {
	source.Windowed
	cursorcheck.Checker
	features.SourceDiagnoser
} = (*table)(nil)

// Infer returns the table's columns.
func (t *table) Infer(ctx context.Context) ([]columnar.Column, error) {
	return alone(ctx, t.set, t.s.Infer)
}

// NativeTypes returns the server's types by column name.
func (t *table) NativeTypes(ctx context.Context) (map[string]columnar.Native, error) {
	return alone(ctx, t.set, t.s.NativeTypes)
}

// Split divides the table into parts that can be read in parallel.
func (t *table) Split(ctx context.Context) ([]runstate.Split, error) {
	return alone(ctx, t.set, t.s.Split)
}

// Window implements source.Windowed. It restricts the table to the rows after low, up to the bound
// that was chosen before the snapshot. low must be the position for which that bound was chosen.
func (t *table) Window(ctx context.Context, low string) (string, error) {
	if low != t.low {
		return "", t.s.failed(fmt.Errorf("the snapshot was taken for the position %q, not %q", t.low, low))
	}

	high, err := alone(ctx, t.set, func(ctx context.Context) (string, error) { return t.s.restrict(ctx, low, t.high) })
	return high, t.s.failed(err)
}

// Count returns the number of rows with low < cursor <= high.
func (t *table) Count(ctx context.Context, low, high string) (int64, error) {
	return alone(ctx, t.set, func(ctx context.Context) (int64, error) { return t.s.Count(ctx, low, high) })
}

// Between restricts the table to low < cursor <= high, and reports whether there are such rows.
func (t *table) Between(ctx context.Context, low, high string) (bool, error) {
	return alone(ctx, t.set, func(ctx context.Context) (bool, error) { return t.s.Between(ctx, low, high) })
}

// CheckPosition reports whether the table is behind the job's position, as after a restore. It uses
// the stored times, because reading them again would end the snapshot.
func (t *table) CheckPosition(ctx context.Context, p cursorcheck.Position) (*cursorcheck.Regression, error) {
	return alone(ctx, t.set, func(ctx context.Context) (*cursorcheck.Regression, error) {
		return t.s.checkPosition(ctx, p, t.times)
	})
}

// Lowest returns the lowest value of an integer cursor, or "".
func (t *table) Lowest(ctx context.Context) (string, error) { return alone(ctx, t.set, t.s.Lowest) }

// Diagnose checks the server, and reports what was found out about the cursor before the snapshot was taken.
func (t *table) Diagnose(ctx context.Context, d *stage.Diagnosis) {
	// The table fails to get its turn only if the command is ending.
	_ = t.set.exclusively(ctx, func(ctx context.Context) error {
		t.s.diagnoseServer(ctx, d)
		return nil
	})
	reportCursor(d, t.note, t.noteErr)
}

// Open starts reading a part. The tables share a limited number of readers, so it waits until one is
// free.
func (t *table) Open(ctx context.Context, r runstate.Range) (source.Reader, error) {
	ctx, leave, err := t.set.enter(ctx, 1)
	if err != nil {
		return nil, err
	}

	opened, err := t.s.Open(ctx, r)
	if err != nil {
		leave()
		return nil, err
	}
	return &tableReader{reader: opened.(*reader), leave: leave}, nil
}

// Close does nothing, because the other tables still need the snapshot.
func (t *table) Close() error { return nil }

// tableReader is a reader that counts toward the limit on open readers until it is closed.
type tableReader struct {
	*reader
	leave  func() // releases the reader's share of that limit
	closed sync.Once
}

// Close closes the reader and lets a waiting one start. Further calls do nothing.
func (r *tableReader) Close() (err error) {
	r.closed.Do(func() {
		defer r.leave()
		err = r.reader.Close()
	})
	return err
}
