package request

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// A table that disappears from the source is frozen: its destinations keep their rows, and its record stays.
// If a new table has those destinations, as after its schema was renamed, that takes over the record instead.

// identify returns a record with the name and ID of a listed table.
func identify(record plan.TableRecord, t tableset.Table) plan.TableRecord {
	record.Table = t.Ref
	record.Schema = t.Schema
	record.Name = t.Table
	record.ID = t.ID
	return record
}

// succeed moves the records of vanished tables to the new tables that have their destinations. records has
// those of the previous commit, by Name.
func (req *Request) transferRecords(
	planner tableset.Planner, listing tableset.Listing, tables []tableset.Request, records map[string]plan.TableRecord,
) {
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
			req.Log.Warn("table " + old.Table + " was renamed to " + successor.Ref + ", which keeps its destinations")
		case old.Missing != "" || selects(old):
			req.Log.Warn("table " + successor.Ref + " takes over the destinations of " + old.Table + ", which the source no longer has")
		default: // it may only have been excluded
			continue
		}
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

// markAbsent returns the records of the tables that the listing lacks, and notes those that have just
// disappeared from the source. The others were excluded, or belong to a job with other patterns.
func (req *Request) markAbsent(records map[string]plan.TableRecord, listing tableset.Listing) []plan.TableRecord {
	selects := req.Plan.TableSelector()
	absent := slices.SortedFunc(maps.Values(records), byTable)
	req.Missing = nil
	for i, r := range absent {
		absent[i].Postponed = nil
		if r.Missing != "" || !selects(r) {
			continue
		}
		absent[i].Missing = req.Run
		req.Missing = append(req.Missing, r.Table)
		if at := slices.IndexFunc(listing.Tables, func(t tableset.Table) bool { return t.ID != "" && t.ID == r.ID }); at >= 0 {
			absent[i].RenamedTo = listing.Tables[at].Ref
		}
	}
	return absent
}
