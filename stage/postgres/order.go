package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// makeDeferrable is the advice for a foreign key that is in the way of a load.
const makeDeferrable = "recreate it with ON DELETE NO ACTION DEFERRABLE"

// Order implements features.JointLoader. It returns the indexes of a set's tables, with each
// referenced table (parent) before those that refer to it (children). It refuses the load if
// foreign keys or privileges make it impossible, and records warnings about unindexed foreign keys.
func (r *root) Order(ctx context.Context, members []stage.Sink) (order []int, err error) {
	tables := make([]*sink, len(members))
	for i, m := range members {
		if tables[i], err = tableOf(m); err != nil {
			return nil, err
		}
	}

	var g graph
	var referenced []error
	err = r.notes.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		if err = dbconn.Exec(ctx, conn, "SET LOCAL jit = off"); err != nil {
			return err
		}
		if g, err = readGraph(ctx, conn, tables); err != nil {
			return err
		}
		if referenced, err = g.findOutsideRows(ctx, conn); err != nil {
			return err
		}
		return g.checkCascades(ctx, conn)
	})
	if err != nil {
		return nil, dbconn.Refuse(err)
	}

	order, err = g.sort()
	if err = errors.Join(append(referenced, err)...); err != nil {
		return nil, stage.Refuse(err)
	}

	r.notes.mu.Lock()
	defer r.notes.mu.Unlock()
	r.notes.warnings = g.warnings()
	return order, nil
}

// sort returns the indexes of the tables, parents first, or every reason why they cannot be loaded.
func (g graph) sort() ([]int, error) {
	var problems []error
	for _, t := range g.tables {
		if !t.found {
			problems = append(problems, t.blame(t.missing()))
		} else if t.lacks != "" {
			problems = append(problems, t.blame(fmt.Errorf("the role may not %s the rows of %s; have its owner run: GRANT %s ON %[2]s TO %[4]s",
				t.Mode, t.name, t.lacks, t.role)))
		}
	}

	var references []loadorder.Reference
	for _, k := range g.keys {
		if err := g.check(k); err != nil {
			problems = append(problems, g.tables[k.Parent].blame(err))
		} else if k.Child != outside {
			// A key can break a cycle only if its check can wait until all tables are loaded. Each
			// upserted table has its own transactions, and ON DELETE RESTRICT ("r") is never
			// deferred.
			mode := g.tables[k.Parent].Mode
			defersDelete := mode == "replace" && k.onDelete != "r"
			references = append(references, loadorder.Reference{Child: k.Child, Parent: k.Parent, Name: k.String(),
				Deferrable: k.Deferrable && (mode == "append" || defersDelete)})
		}
	}

	order, cycle := loadorder.Sort(len(g.tables), references)
	if cycle != nil {
		fix := advice.Plain("choose one and " + makeDeferrable)
		if g.tables[cycle[0].Child].Mode == "upsert" {
			fix = advice.Textf("upserts change one table at a time, so drop one of the keys, or make it DEFERRABLE and use %s",
				advice.Value("mode", "replace"))
		}
		problems = append(problems, advice.Errorf("no table can be loaded first, because the foreign keys %s form a cycle; %s",
			upsert.Join(cycle, ", ", func(_ int, r loadorder.Reference) string { return r.Name }), fix))
	}
	return order, errors.Join(problems...)
}

// check returns the problem that a foreign key causes whatever the order of the tables, or nil.
func (g graph) check(k foreignKey) error {
	parent := g.tables[k.Parent]
	var child node
	if k.Child != outside {
		child = g.tables[k.Child]
		if (child.Mode == "upsert") != (parent.Mode == "upsert") {
			return fmt.Errorf("the foreign key %s (mode: %s) refers to %s (mode: %s), but upserts cannot share a transaction with other modes; "+
				"upsert both tables or neither", k, child.Mode, parent.name, parent.Mode)
		}
	}

	// The key would prevent the DELETE as soon as the child has rows. An action is left to checkCascades.
	deletesAllRows := parent.Mode == "replace" && parent.ReplaceWhere == ""
	keepsChild := k.Child != outside && child.Mode != "replace"
	if deletesAllRows && keepsChild && !k.modifiesChildren() && !k.allowsReinsert() {
		return g.referenced(k)
	}
	return nil
}

// referenced returns the error for a foreign key that forbids deleting the rows of a replaced
// table.
func (g graph) referenced(k foreignKey) error {
	return fmt.Errorf("cannot replace the rows of %s, because the foreign key %s refers to them; replace that table too, or %s",
		g.tables[k.Parent].name, k, makeDeferrable)
}

// findOutsideRows returns a problem for each foreign key from outside the set whose rows would make
// a replace's DELETE fail. It skips tables that the role cannot read; the load itself then finds
// the violation.
func (g graph) findOutsideRows(ctx context.Context, conn *pgconn.PgConn) (problems []error, _ error) {
	for _, k := range g.keys {
		parent := g.tables[k.Parent]
		blocksDelete := k.Child == outside && !k.modifiesChildren() && !k.allowsReinsert()
		deletesAllRows := parent.Mode == "replace" && parent.ReplaceWhere == "" && !parent.rowSecurity
		if !blocksDelete || !deletesAllRows || !k.readable {
			continue
		}

		rows, err := dbconn.Query(ctx, conn, "SELECT FROM "+k.child+" WHERE ROW("+k.columns+") IS NOT NULL LIMIT 1")
		if err != nil {
			return nil, err
		}
		if !rows.Empty() {
			problems = append(problems, parent.blame(g.referenced(k)))
		}
	}
	return problems, nil
}

// warnings names the foreign keys that make a replace take quadratic time.
func (g graph) warnings() (warnings []message.Message) {
	for _, k := range g.keys {
		if parent := g.tables[k.Parent]; parent.Mode == "replace" && !k.indexed {
			warnings = append(warnings, message.Notef(message.OfDestination, "the foreign key %s has no index, so each row that is deleted from %s takes a scan of that table; "+
				"if it is large, run: CREATE INDEX ON %s (%s)", k, parent.name, k.child, k.columns))
		}
	}
	return warnings
}
