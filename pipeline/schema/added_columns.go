package schema

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A run adds or renames columns before it commits. If it never commits, and the source then undoes its
// migration, no commit says that those columns are the job's, and follow would take them for the user's.
// So the run first writes a note for each at the destination. A note counts only until a commit changes
// origin.Written.Revision, so that it cannot claim a later column of the same name.

func addedColumnNote(revision int, column string) string {
	return fmt.Sprintf("%s/column-%d-%.32s", stage.Hidden, revision, runstate.DigestOf([]byte(column)))
}

// dropsFormerColumns reports whether the job removes the columns that it no longer writes from a table.
func (f *fitting) dropsFormerColumns() bool {
	job, sink := f.input.Job, f.table.sink
	hasCommit := f.r.written.Types != nil && f.input.Table.Fit != nil
	return hasCommit && job.Policy == tablechange.Follow && tablechange.Creates(sink) && (sink.Mirrors() || job.ReplacesRows(sink))
}

// noteAddedColumns gives a mirror's change the notes for the columns that it adds or renames. Any other
// table loses those columns in Undo, after which a note would claim a column that the user adds.
func (f *fitting) noteAddedColumns() {
	if !f.dropsFormerColumns() || !f.table.sink.Mirrors() {
		return
	}
	for _, name := range slices.AppendSeq(columnsOf(f.change.Added), maps.Values(f.table.renames)) {
		f.change.notes = append(f.change.notes, addedColumnNote(f.r.written.Revision, name))
	}
}

// WriteNotes records at an open sink which columns its changes will add. It must precede Migrate and Alter.
func WriteNotes(ctx context.Context, changes []Change, to string, sink stage.Notes) error {
	for _, c := range changes {
		if c.Table != to {
			continue
		}
		for _, name := range c.notes {
			if err := sink.PutNote(ctx, name, []byte("added\n")); err != nil && !errors.Is(err, fs.ErrExist) {
				return outcome.DestinationFailure(to, err)
			}
		}
	}
	return nil
}

// reclaimColumns treats the columns that an uncommitted run has added, and that the source lacks, as ones that
// the job has stopped writing. It sends no request unless the table has columns that the job does not know.
func (f *fitting) reclaimColumns(ctx context.Context) error {
	if !f.dropsFormerColumns() {
		return nil
	}

	// The indexes are shifted by one, because find returns -1 for a column that the table lacks.
	isWritten := make([]bool, len(f.table.columns)+1)
	for _, c := range f.change.columns {
		isWritten[f.table.find(c.Name)+1] = true
	}

	var unknown []string
	for i, c := range f.table.columns {
		_, wasWritten := f.r.written.Types[c.Name]
		if !isWritten[i+1] && !wasWritten && !slices.Contains(f.r.written.Former, c.Name) {
			unknown = append(unknown, c.Name)
		}
	}
	if len(unknown) == 0 {
		return nil
	}

	ledger, err := f.r.OpenLedger(ctx, []plan.Sink{f.table.sink}, true)
	defer ledger.Release()
	if err != nil || len(ledger.Open) == 0 {
		return err
	}

	for _, name := range unknown {
		_, err := ledger.Open[0].Note(ctx, addedColumnNote(f.r.written.Revision, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		f.input.Written.Former = append(slices.Clip(f.input.Written.Former), name)
		f.r.hasReclaimed = true
	}
	return nil
}

// nextRevision returns origin.Written.Revision for a commit that writes the given columns.
func (r *resolution) nextRevision(types map[string]string) int {
	hasSameNames := maps.EqualFunc(types, r.written.Types, func(_, _ string) bool { return true })
	isUnchanged := hasSameNames && len(r.Renamed) == 0 && !r.hasReclaimed
	if isUnchanged || r.written.Types == nil {
		return r.written.Revision
	}
	return r.written.Revision + 1
}
