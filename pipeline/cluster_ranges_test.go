package pipeline_test

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/sqlite"
	"github.com/clinkctl/clinkctl/runstate"
)

// databaseCatalog reads one SQLite file in place of any shared database.
type databaseCatalog struct {
	sharedCatalog
	file string
}

func (c databaseCatalog) Sources() source.Opener {
	connector := sqlite.Connector()
	connector.Open = func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
		p.Source.Path = "sqlite://" + c.file
		return sqlite.Connector().Open(ctx, p)
	}
	return source.Registry{Connectors: []source.Connector{connector}, Random: &counter{}}
}

// A coordinator's successor finishes the interrupted range, and must then load the others.
func TestClusterContinuesAfterRange(t *testing.T) {
	file := filepath.Join(t.TempDir(), "source.db")
	db, err := sql.Open("sqlite", file)
	must(t, err)
	_, err = db.Exec("CREATE TABLE t (id integer); INSERT INTO t VALUES (1), (2), (3), (4), (5)")
	must(t, errors.Join(err, db.Close()))
	c := newCluster(t, newWorld(t, 1, 2), "", func(p *plan.Plan) {
		p.Source = plan.Source{Path: sharedScheme + "db", Connector: "sqlite", Table: "t", Cursor: &plan.Cursor{Column: "id"}}
		p.Sinks = []plan.Sink{{To: sharedScheme + outA, Format: "csv", Ext: "csv"}}
		p.Infer = true
		p.Incremental = &plan.Incremental{}
		p.CommitCheckpoints = true
		p.Checkpoint = plan.Checkpoint{Rows: 2}
	})
	worker := func() *pipeline.Engine {
		e := c.worker()
		e.Catalog = databaseCatalog{e.Catalog.(sharedCatalog), file}
		return e
	}
	first := worker()
	stopAt(first, isDecision)
	request := first.OnRecord
	first.OnRecord = func(s *runstate.State, r runstate.Record) {
		request(s, r)
		if isDecision(r) {
			<-first.Stop // Coordinate relays the request asynchronously
		}
	}
	if _, err := c.coordinate(first); !errors.Is(err, cluster.ErrInterrupted) {
		t.Fatalf("a drained coordinator returned %v", err)
	}
	name, err := c.coordinate(worker())
	must(t, err)
	results, err := worker().Node().SubmissionResults(c.id, name)
	must(t, err)
	c.expect(t, results, outcome.Done)
	if rows := results[len(results)-1].Rows; rows != 3 {
		t.Errorf("the successor exported %d rows, want the remaining 3", rows)
	}
}
