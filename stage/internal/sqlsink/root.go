package sqlsink

import (
	"context"
	"errors"
	"fmt"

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
	store Store

	open opentx.Holder
}

// CheckSchema accepts any columns, because a root receives no rows.
func (r *Root) CheckSchema(context.Context, *columnar.Schema) error { return nil }

// LoadAll implements features.JointLoader. It loads the tables before the commit decision, and
// leaves the transaction open.
func (r *Root) LoadAll(ctx context.Context, loads []features.TableLoad) error {
	err := r.open.Load(ctx, opentx.TablesOfType[Member](loads), r.loader().Load)

	// Report a violated constraint as bad data, with its table and, if known, its row.
	table, _ := errors.AsType[*upsert.TableError](err)
	if v, ok := errors.AsType[*stage.Violation](err); ok && table != nil {
		where := "table " + table.Table
		if v.Seq > 0 {
			where += fmt.Sprintf(", row %d", v.Seq)
		}
		return tablename.Attribute(&format.DataError{Offset: format.Unplaced, Reason: advice.Textf("%s: %s", where, v.Error())}, err)
	}

	switch err := r.store.ExplainBusy(err); {
	case errors.Is(err, stage.ErrBusy):
		return err
	case errors.Is(err, stage.ErrRejected) || errors.Is(err, stage.ErrRefused): // no row is at fault
		return tablename.Attribute(cause.Tag(fmt.Errorf("%v", err), stage.ErrUnpublishable), err)
	}
	return err
}

// CommitAll implements features.JointLoader. It commits the transaction of LoadAll, or replays it
// if it was lost.
func (r *Root) CommitAll(ctx context.Context, loads []features.TableLoad) error {
	return r.open.Commit(ctx, opentx.TablesOfType[Member](loads), r.loader().Replay)
}

// loader returns the loader of the appended and replaced members.
func (r *Root) loader() upsert.JointLoader {
	return upsert.JointLoader{
		SinkOf: func(table stage.Sink) *upsert.Sink {
			return features.Of(table).Sink.(Member).Member.(*upsert.Sink)
		},
		Order: r.Order,
		Begin: func(ctx context.Context, first upsert.Store) (upsert.JointTx, error) {
			return first.(Store).BeginJoint(ctx)
		},
	}
}

// Rollback discards the transaction of LoadAll, so that CommitAll loads the tables again.
func (r *Root) Rollback() { r.open.Rollback() }

// Sweep rolls back the open transaction. A root has no staged files to delete.
func (r *Root) Sweep(context.Context, runstate.Token, []runstate.Handle) error {
	r.open.Rollback()
	return nil
}

// Close rolls back the open transaction, and releases the connections.
func (r *Root) Close() error {
	r.open.Rollback()
	return r.Member.Close()
}
