package request

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// A table that disappears from the source is frozen: its destinations keep their rows, and each
// commit keeps its record. If a new table has the same destinations, for example because the schema
// was renamed, the new table takes over the record instead.

// identify returns a record with the name and ID of a listed table.
func identify(record plan.TableRecord, t tableset.Table) plan.TableRecord {
	record.Table = t.Ref
	record.Schema = t.Schema
	record.Name = t.Table
	record.ID = t.ID
	record.Partitions = t.Partitions
	return record
}

// partitionParents returns, by ID, the table of which each relation is a partition or has been one.
func partitionParents(records map[string]plan.TableRecord, listing tableset.Listing) map[string]string {
	parents := map[string]string{}
	for _, r := range slices.SortedFunc(maps.Values(records), byTable) {
		if r.PartitionOf != "" {
			parents[r.ID] = r.PartitionOf
		}
		for _, id := range r.Partitions {
			parents[id] = r.Table
		}
	}

	for _, t := range listing.Tables {
		for _, id := range t.Partitions {
			parents[id] = t.Ref
		}
	}
	return parents
}

// transferRecords moves the records of vanished tables to the new tables that have their
// destinations. records holds the previous commit's records by table name, and is modified in
// place.
func (req *Request) transferRecords(
	planner tableset.Planner, listing tableset.Listing, tables []tableset.Request, records map[string]plan.TableRecord,
) {
	// Only a table without a record of its own can take one over.
	joining := slices.DeleteFunc(slices.Clone(tables), func(r tableset.Request) bool { return records[r.Table.Ref].Table != "" })
	if len(joining) == 0 {
		return
	}

	selects := req.Plan.TableSelector()
	for _, old := range slices.SortedFunc(maps.Values(records), byTable) {
		if slices.ContainsFunc(listing.Tables, func(t tableset.Table) bool { return t.Ref == old.Table }) {
			continue
		}

		sinks := planner.SinksOf(tableset.Table{Name: old.TableName(), Ref: old.Table})
		i := slices.IndexFunc(joining, func(r tableset.Request) bool {
			return slices.EqualFunc(sinks, r.Plan.RowSinks(), func(a, b plan.Sink) bool { return a.To == b.To })
		})
		if i < 0 {
			continue
		}

		successor := joining[i].Table
		switch {
		case old.ID != "" && old.ID == successor.ID:
			message.Warnf("renamed_table", "table %s was renamed to %s, which keeps its destinations", old.Table, successor.Ref).AboutTables(old.Table).
				Log(req.Log)
		case old.Missing != "" || selects(old):
			message.Warnf("renamed_table", "table %s takes over the destinations of %s, which the source no longer has", successor.Ref, old.Table).AboutTables(successor.Ref).
				Log(req.Log)
		default: // the old table may still exist, and only have been excluded
			continue
		}

		// The successor does not inherit the position. With a log of changes, it is copied over the
		// old table's rows. With a cursor, it starts anew, since its cursor may have other values.
		delete(records, old.Table)
		old.Missing, old.RenamedTo = "", ""
		if old.Position != nil && old.Position.Cursor == runstate.LogCursor {
			old.Position = &plan.TablePosition{Cursor: runstate.LogCursor}
		} else {
			old.Position = nil
		}
		records[successor.Ref] = old
	}
}

// markAbsent takes the records of the tables that the listing lacks, and returns them sorted and
// updated for the next commit. It marks the tables that have just disappeared from the source as
// missing, and adds their sinks to Dropped. A table that the job does not select has not disappeared:
// it was excluded, or belongs to a job with other patterns.
func (ts *Tables) markAbsent(planner tableset.Planner, records map[string]plan.TableRecord, listing tableset.Listing) []plan.TableRecord {
	req := ts.Root
	selects := req.Plan.TableSelector()
	absent := slices.SortedFunc(maps.Values(records), byTable)

	req.Missing = nil
	for i, r := range absent {
		parent := ts.parents[r.ID]
		absent[i].PartitionOf = parent
		absent[i].Postponed = nil
		if r.Missing != "" || !selects(r) {
			continue
		}

		absent[i].Missing = req.Run
		ts.Dropped = append(ts.Dropped, planner.SinksOf(tableset.Table{Name: r.TableName(), Ref: r.Table})...)

		// Attaching a table, and dropping a partition that was detached, are routine maintenance.
		if parent != "" {
			req.Log.Info(fmt.Sprintf("%s is or was a partition of %s, and is no longer a table of its own; what was exported under its name stays as it is",
				r.Table, parent))
			continue
		}
		req.Missing = append(req.Missing, r.Table)

		// A listed table with the same ID is this table under a new name.
		if at := slices.IndexFunc(listing.Tables, func(t tableset.Table) bool { return t.ID != "" && t.ID == r.ID }); at >= 0 {
			absent[i].RenamedTo = listing.Tables[at].Ref
		}
	}

	return absent
}
