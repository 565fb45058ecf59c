package pipeline_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// The coordinator has never heard of this connector's name.
func TestMirrorOfANewConnector(t *testing.T) {
	w := newShop(t, byLog)
	run := func(e *pipeline.Engine, _ plan.Plan) {
		c := e.Catalog.(tableCatalog)
		c.connector.Name = "newdb"
		c.connector.Capabilities = &plan.Capabilities{ChangeLog: true, ReplicationSlots: true}
		e.Catalog = c

		for _, r := range e.Run(w.context(), w.decode(c), "", 0) {
			if err := r.Err(); err != nil {
				t.Fatal(err)
			}
		}
	}

	w.command(run)
	w.checkRows()

	trade(w)
	w.command(run)
	w.checkRows()
	if w.scans > 0 {
		t.Errorf("the second run scanned %d tables instead of reading the log", w.scans)
	}
}
