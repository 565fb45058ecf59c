package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Root is the sink that stands for a whole table set. It has no table itself. It stores the job's commit
// records and other notes, and loads the set's appended and replaced tables in one transaction.
type Root struct {
	upsert.Member
	stage.Warner // about the server, which the members leave to their root
	features.NotePruner
	*Joint
}

func newRoot(core *upsert.Sink, store Store) *Root {
	return &Root{Member: core, Warner: store, NotePruner: store, Joint: &Joint{Members: opentx.TablesOfType[Member], Begin: begin}}
}

// CheckSchema accepts any columns, because a root receives no rows.
func (r *Root) CheckSchema(context.Context, *columnar.Schema) error { return nil }

// Order implements features.JointLoader.
func (r *Root) Order(ctx context.Context, tables []stage.Sink) ([]int, error) {
	var stores []Store
	for _, table := range tables {
		stores = append(stores, storeOf(table))
	}

	g, err := currentGraph(ctx, stores)
	if err != nil {
		return nil, err
	}
	return g.Order(ctx)
}

// currentGraph is graphOf without cached keys. It refuses tables that cannot share a session.
func currentGraph(ctx context.Context, stores []Store) (Graph, error) {
	for _, s := range stores {
		s.ForgetKeys(ctx)

		first, own := stores[0].Info(), s.Info()
		for option, value := range own.Session {
			if value != first.Session[option] {
				return Graph{}, stage.Refuse(advice.Errorf("%s and %s have different values of %s; set one for all tables",
					first.Name, own.Name, advice.ConnectorKey(strings.ToLower(own.Server), option)))
			}
		}
	}
	return graphOf(ctx, stores...)
}

// Sweep implements stage.Sink.
func (r *Root) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	return r.Joint.Sweep(ctx, run, live)
}

// Close rolls back the open transaction, and releases the connections.
func (r *Root) Close() error {
	r.Rollback()
	return r.Member.Close()
}

// storeTx is the JointTx of Members.
type storeTx struct {
	upsert.JointTx
	store   Store // that of any member
	decided bool
}

// storeLoad is the Load of a Member.
type storeLoad struct {
	*upsert.JointLoad
	store Store
}

func (l storeLoad) Info() Info { return l.store.Info() }

// begin is the Joint.Begin of Members.
func begin(ctx context.Context, members []features.TableLoad, decided bool) (JointTx, []Load, error) {
	tx := &storeTx{decided: decided}
	var loads []Load
	for _, m := range members {
		core := features.Of(m.Table).Sink.(Member).Member.(*upsert.Sink)
		l, err := core.JointLoad(ctx, tx, m.Handles, decided)
		if err != nil {
			return nil, nil, err
		}
		if l != nil {
			tx.store = storeOf(m.Table)
			loads = append(loads, storeLoad{l, tx.store})
		}
	}
	if len(loads) == 0 {
		return nil, nil, nil
	}

	var err error
	tx.JointTx, err = tx.store.BeginJoint(ctx)
	return tx, loads, err
}

func (tx *storeTx) Graph(ctx context.Context, loads []Load) (Graph, error) {
	var stores []Store
	for _, l := range loads {
		stores = append(stores, l.(storeLoad).store)
	}
	return currentGraph(ctx, stores)
}

// Complete does nothing, because each batch of rows has been checked.
func (tx *storeTx) Complete(context.Context) error { return nil }

func (tx *storeTx) Fail(_ context.Context, err error, at Load) error {
	tx.Rollback()

	violation, isViolation := errors.AsType[*stage.Violation](err)
	var table Info
	if at != nil {
		table = at.Info()
		err = tablename.Blame(table.To, advice.Errorf("table %s: %w", table.Table, err))
	}
	if tx.decided {
		return err
	}

	// Before the decision, a violated constraint is bad data, and any other rejection aborts the run too.
	switch err = tx.store.ExplainBusy(err); {
	case isViolation && at != nil:
		where := "table " + table.Table
		if violation.Seq > 0 {
			where += fmt.Sprintf(", row %d", violation.Seq)
		}
		return tablename.Attribute(&format.DataError{Offset: format.Unplaced, Reason: advice.Textf("%s: %s", where, violation.Error())}, err)
	case errors.Is(err, stage.ErrRejected) && !errors.Is(err, stage.ErrBusy):
		return tablename.Attribute(cause.Tag(fmt.Errorf("%v", err), stage.ErrUnpublishable), err)
	}
	return err
}
