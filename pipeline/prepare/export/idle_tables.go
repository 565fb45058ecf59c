package export

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// A run maintains the tables that it has written. An incremental job visits the others too, or they would
// keep their old snapshots, and so their deleted rows, for as long as they are idle.

// idleMaintenancePeriod is the least time between two rounds of maintenance of a job's idle tables.
const idleMaintenancePeriod = 24 * time.Hour

// maintainIdle maintains the tables that the request has not written to, at most once in each
// idleMaintenancePeriod. A file in the state has the time of the last round. Problems are only
// warnings.
func (c *command) maintainIdle(ctx context.Context, r *outcome.Result) {
	idle := c.idleTables(r)
	if len(idle) == 0 || c.Stopped() {
		return
	}

	note := path.Join(c.Store.Dir, c.spec.Name, "monitoring", fmt.Sprintf("maintained-%.8x", sha256.Sum256([]byte(c.spec.Sinks[0].To))))
	text, _ := vfs.ReadFile(c.Store.FS, note) // if it cannot be read, maintenance is due
	last, _ := time.Parse(time.RFC3339, string(text))
	if age := c.Retry.Now().Sub(last); age >= 0 && age < idleMaintenancePeriod {
		return
	}

	var tables []run.MaintainedTable
	for _, s := range idle {
		tables = append(tables, run.MaintainedTable{To: s.To, Maintainer: idleTable{c, s}})
	}
	r.Warn(c.Runner.Maintain(ctx, c.spec, tables)...)
	if c.Stopped() || ctx.Err() != nil {
		return
	}

	if err := c.Store.ReplaceAdvisory(note, []byte(c.Retry.Now().UTC().Format(time.RFC3339))); err != nil {
		message.Warnf("not_recorded", "cannot record the maintenance of idle tables, so the next run repeats it").
			Log(c.Log, "error", err)
	}
}

// idleTable is a table that is open only during its maintenance.
type idleTable struct {
	command *command
	sink    plan.Sink
}

// Maintain implements features.Maintainer.
func (t idleTable) Maintain(ctx context.Context, maintenance features.Maintenance) ([]features.MaintenanceStep, error) {
	if t.command.Stopped() {
		return nil, nil
	}

	sink, err := t.command.Sinks.Open(ctx, t.sink.Place(), false)
	if err != nil {
		return nil, nil // the next run that writes to the table reports the error
	}
	defer sink.Close() // nothing is staged

	return sink.Maintainer.Maintain(ctx, maintenance)
}

// idleTables returns the sinks that may need maintenance, and to which a completed request has not written.
func (c *command) idleTables(r *outcome.Result) (idle []plan.Sink) {
	if !r.Completed() || c.tables == nil || c.spec.Incremental == nil || c.spec.Amendment != nil {
		return nil
	}

	// The tables that the run has left out are idle. If there was no new data, all tables are.
	tables := c.tables.Left
	if r.UpToDate {
		tables = slices.Concat(c.tables.All, tables)
	}
	if r.UpToDate && !c.spec.ManyTables() {
		tables = []*request.Table{{Request: c.req}}
	}

	for _, t := range tables {
		for _, s := range t.Plan.RowSinks() {
			if backend, err := c.Catalog.Backend(s.To); err == nil && backend.Maintains {
				idle = append(idle, s)
			}
		}
	}
	return idle
}
