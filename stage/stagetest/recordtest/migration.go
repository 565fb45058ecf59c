package recordtest

import (
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func rangeIsDeleted(d *database) {
	m := d.openMirrors()
	m.apply("parents insert 1 1", "parents insert 2 1", "parents insert 3 -", "parents insert 4 2", "parents insert 10 1")
	m.close()
	m = d.openMirrors()

	r := migration.Range{
		{Column: "id", Kind: columnar.Int64, From: "2", To: "10"},
		{Column: "v", Kind: columnar.Int64, Values: []string{"1"}, Null: true},
	}
	m.check(m.CheckBounds(m.ctx, r))
	if err := m.CheckBounds(m.ctx, migration.Range{{Column: "v", Kind: columnar.Date}}); !errors.Is(err, stage.ErrUnsearchable) {
		m.Fatalf("a bound of another type: got %v, want ErrUnsearchable", err)
	}

	schema := &columnar.Schema{Columns: slices.Concat(m.schema.Columns, d.columns(changecolumn.Unchanged+":string"))}
	rows := []string{"insert 5 1 1 1 -", fmt.Sprintf("truncate - - 2 1 %s", r.Encode()), "insert 6 1 3 1 -"}
	w := window{run: m.newRun()}
	w.handles = [][]runstate.Handle{{m.stage(m.tables[0], runstate.Artifact{Run: w.run, Attempt: 1, Checkpoint: 1}, schema, rows)}, nil}

	// The handle is enough for another process.
	m.close()
	m = d.openMirrors()
	m.check(m.CommitAll(m.ctx, m.loads(w)))
	m.expect("1 1, 10 1, 4 2, 6 1", "")
}

func migrationKeepsRows(d *database) {
	m := d.openMirrors()
	m.apply("parents insert 1 10")
	m.close()

	migrator, at := d.Backend.Tables.(features.Migrator), d.place("parents", nil)
	added := features.FilledColumn{ColumnChange: stage.ColumnChange{Name: "n", Type: columnar.Type{Kind: columnar.Int64}}, Value: new("7")}
	edits := features.Migration{Rename: map[string]string{"v": "w"}, Add: []features.FilledColumn{added}}
	for _, dryRun := range []bool{true, false} {
		d.expectRows("parents", "id v", "1 10")
		_, err := migrator.Migrate(d.ctx, at, edits, dryRun)
		d.check(err)
	}

	// One impossible edit prevents the others.
	edits.Rename = map[string]string{"w": "x"}
	if _, err := migrator.Migrate(d.ctx, at, edits, false); !errors.Is(err, stage.ErrRefused) {
		d.Fatalf("adding a column again: got %v, want a refusal", err)
	}
	d.expectRows("parents", "id w n", "1 10 7")

	for i, value := range []*string{added.Value, new("8"), nil} {
		added.Value = value
		isFilled, err := migrator.IsFilled(d.ctx, at, added)
		d.check(err)
		if isFilled != (i == 0) {
			d.Fatalf("IsFilled is %v for value %d", isFilled, i)
		}
	}
}
