package export

import (
	"github.com/clinkctl/clinkctl/pipeline/base/capacity"
)

// estimatedBytes returns the size of what a run reads of a table that has been split, or 0 if unknown.
func (t *table) estimatedBytes() int64 {
	// The splits have only a guess at the width of a row, but the stored size includes earlier increments.
	if t.Plan.Incremental == nil && t.Listed.Bytes > 0 {
		return t.Listed.Bytes
	}
	return capacity.SizeOf(t.Plan, t.Input, t.splits)
}

// warnOfSpoolSpace warns if a database's rows may not fit in the spool. Change capture has its own check.
func (o *opened) warnOfSpoolSpace() {
	p := o.req.Plan
	if p.CapturesChanges() {
		return
	}

	var bytes int64
	for _, t := range o.tables {
		bytes += t.estimatedBytes()
	}
	for _, risk := range capacity.OfExport(bytes).Spools(p, o.Sinks.LocalSpool()) {
		risk.Warning().Log(o.Log, "run", o.req.Run)
	}
}
