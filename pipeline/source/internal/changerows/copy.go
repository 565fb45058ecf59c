package changerows

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// A table that exceeds a step can be copied over many windows. The job follows its log from the
// first of them, and each adds a slice of its rows from a new snapshot. After the last slice, a row
// that has changed meanwhile is right because its last change wrote all of it. Any other row has
// kept its place in the table, so one of the slices has read it.

// Copy is a table that needs a copy. A connector sets the exported fields.
type Copy struct {
	Table   *Captured
	Stored  *Progress // from the position, if an earlier window has begun the copy
	Bytes   int64     // an estimate of its size, unless it has begun
	Partial bool      // only new partitions are copied, and the rest of the table is followed

	Slicer      Slicer
	Indivisible string // why the table cannot be read in slices, or ""

	// Unmeasured means that Bytes may be far too low, so the copy waits. A connector may stop measuring
	// tables once the measured ones exceed a step.
	Unmeasured bool

	// Cascades.Constrain sets these.
	rank        int           // large tables of a lower rank are copied first
	mirrored    *mirroredRows // nil unless foreign keys act on the table
	overwritten bool          // those keys can change its values, instead of only deleting rows

	// Schedule sets these.
	divided bool  // it is copied in slices
	inPlace bool  // its mirrors have earlier rows, which stay until a sweep or slice reaches them
	chosen  bool  // this window works on it
	budget  int64 // the bytes that this window may spend on it, if it is divided
	unique  bool  // a mirror has a unique index besides its key

	// A row that is read again is ahead of a window that ends early, and may have a unique value that
	// another row has yet to give up. That is rare, so a window exceeds its step only after a failure.
	mayHaveCollided bool

	// Copier.Finish sets these.
	slice *Slice    // what this window reads, or nil
	next  *Progress // for the next position
}

// Progress is what a position stores about a copy that has begun and is unfinished.
type Progress struct {
	Bytes   int64 `json:"bytes"` // see plan.TableCopy
	Done    int64 `json:"done,omitempty"`
	InPlace bool  `json:"in_place,omitempty"`

	Sweeping bool            `json:"sweeping,omitempty"` // the slices have to wait for the sweep
	Swept    json.RawMessage `json:"swept,omitempty"`    // where Mirrors.ScanKeys continues
	Compared []string        `json:"compared,omitempty"` // the columns that the sweep compares besides the key
	Rest     json.RawMessage `json:"rest,omitempty"`     // where Slicer.Slice continues
}

// Slicer reads parts of one table from the window's snapshot.
type Slicer interface {
	// Slice chooses the next rows to copy, which have about the given size. rest comes from the previous
	// slice, in an earlier snapshot, and is nil for the first. Together, the slices must have every row
	// that has had no logged change since the first.
	Slice(ctx context.Context, rest json.RawMessage, bytes int64) (Slice, error)

	// Missing returns those keys that no row has byte for byte. It takes them as a features.Search gives
	// values, and returns them as the log does. The error is stage.ErrUnsearchable if the key's
	// columns cannot have such values.
	Missing(ctx context.Context, key []sqldb.Field, keys [][][]byte) ([][][]byte, error)
}

// Slice is some rows of a table.
type Slice struct {
	Restrict func(sqldb.Relation) sqldb.Relation // selects them; nil selects all
	Rest     json.RawMessage                     // nil if no rows are left

	Parts []string // SQL conditions that divide it among connections; may be empty

	// SkipsChanges means that the window has ignored changes of some of its rows, as in a new partition.
	SkipsChanges bool

	Bytes, Left int64 // estimates of the stored size of the slice, and of the rest
}

// IsUnfinished reports whether the window begins in the middle of the table's copy. Its mirrors may
// then lack any row, or have an outdated one.
func (t *Captured) IsUnfinished() bool { return t.copy != nil && t.copy.Stored != nil }

// IsCopied reports whether the window works on the table's copy.
func (t *Captured) IsCopied() bool { return t.copy != nil && t.copy.chosen }

// Waits reports whether the table's copy is left to a later window. The position must omit such a
// table, since its changes are skipped.
func (t *Captured) Waits() bool {
	return t.copy != nil && !t.copy.chosen && !t.copy.Partial && !t.IsUnfinished()
}

// Progress returns what the next position stores about the table's copy, or nil.
func (t *Captured) Progress() *Progress {
	if t.copy == nil {
		return nil
	}
	return t.copy.next
}

// sourceKey returns the columns that identify a row at the source, or nil.
func (t *Captured) sourceKey() []string {
	if unique := t.UniqueKey(); unique != nil {
		return unique.Columns
	}
	return t.Table.PrimaryKey
}

// fieldsNamed returns the table's fields with the given names, which it must have.
func (t *Captured) fieldsNamed(names []string) (fields []sqldb.Field) {
	for _, name := range names {
		fields = append(fields, t.Fields[t.fieldIndex(name)])
	}
	return fields
}

// whyIndivisible returns why the job's settings rule out slices of the table, or "".
func (t *Captured) whyIndivisible() string {
	switch {
	case !t.Plan.OnlyMirrors():
		return "it has a destination that is not a mirror"
	case t.Needs.InsertsOnly() || len(t.sourceKey()) == 0:
		return "it has no key"
	}
	return ""
}

// whyUnsweepable returns why the keys of the table's mirrors do not tell which rows to delete, or "".
func (t *Captured) whyUnsweepable() string {
	if t.Plan.Where != "" {
		return "the job filters its rows"
	}

	key := slices.Sorted(slices.Values(t.sourceKey()))
	hasOtherKey := func(s plan.Sink) bool { return !slices.Equal(key, slices.Sorted(slices.Values(s.Records.PrimaryKey))) }
	isComputed := func(column string) bool { return !t.Verbatim(column) }
	if slices.ContainsFunc(t.Plan.RowSinks(), hasOtherKey) || slices.ContainsFunc(key, isComputed) {
		return "the job does not export its key as it is"
	}
	return ""
}

// loadsInParallel reports whether the slice's unchanged rows may commit apart from the window. They must
// be right at the previous position too, so the window must have every change to the slice since then.
func (c *Copy) loadsInParallel() bool {
	hasEveryChange := c.Stored != nil && !c.slice.SkipsChanges && !c.overwritten
	return hasEveryChange && !c.unique
}

// describe returns the state in which the window leaves the copy.
func (c *Copy) describe() plan.TableCopy {
	d := plan.TableCopy{Table: c.Table.Table.Ref, Bytes: c.Bytes, InPlace: c.inPlace, Whole: c.Indivisible}
	d.Begins = c.chosen && c.Stored == nil
	d.FromEmpty = d.Begins && c.divided && !c.inPlace && !c.Partial
	if c.slice != nil {
		d.Read = c.slice.Bytes
		d.Parallel = c.loadsInParallel()
	}
	if c.next != nil {
		d.Done = c.next.Done
	}

	switch {
	case c.Table.Waits():
		d.Phase = plan.CopyWaiting
	case c.next != nil && c.next.Sweeping:
		d.Phase = plan.CopySweeping
	case c.next != nil || !c.chosen:
		d.Phase = plan.CopyReading
	default:
		d.Phase = plan.CopyComplete
		d.Done = d.Bytes
	}
	return d
}
