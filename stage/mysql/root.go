package mysql

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// root is the sink that stands for a whole table set, which is a job with many tables. It has no
// table itself. It stores the job's commit records and other notes, and loads the set's appended
// and replaced tables in one transaction.
type root struct {
	upsert.Member
	store *store

	open opentx.Holder
}

// Warnings returns the warnings about the server, which the members leave to their root.
func (r *root) Warnings() []message.Message { return status{store: r.store}.Warnings() }

// CheckSchema accepts any columns, because a root receives no rows.
func (r *root) CheckSchema(context.Context, *columnar.Schema) error { return nil }

// LoadAll implements features.JointLoader. It loads the tables before the commit decision, and
// leaves the transaction open.
func (r *root) LoadAll(ctx context.Context, loads []features.TableLoad) error {
	err := r.open.Load(ctx, opentx.TablesOfType[jointSink](loads), r.loader().Load)

	// Report a violated constraint as bad data, with its table and, if known, its row.
	table, _ := errors.AsType[*upsert.TableError](err)
	if v, ok := errors.AsType[*stage.Violation](err); ok && table != nil {
		where := "table " + table.Table
		if v.Seq > 0 {
			where += fmt.Sprintf(", row %d", v.Seq)
		}
		return tablename.Attribute(&format.DataError{Offset: format.Unplaced, Reason: advice.Textf("%s: %s", where, v.Error())}, err)
	}

	switch {
	case r.store.IsBusy(err):
		return r.store.explainBusy(err)
	case errors.Is(err, stage.ErrRejected) || errors.Is(err, stage.ErrRefused): // no row is at fault
		return tablename.Attribute(cause.Tag(fmt.Errorf("%v", err), stage.ErrUnpublishable), err)
	}
	return err
}

// CommitAll implements features.JointLoader. It commits the transaction of LoadAll, or replays it
// if it was lost. There are no sequences to advance, because InnoDB advances AUTO_INCREMENT by
// itself.
func (r *root) CommitAll(ctx context.Context, loads []features.TableLoad) error {
	return r.open.Commit(ctx, opentx.TablesOfType[jointSink](loads), r.loader().Replay)
}

// loader returns the loader of the appended and replaced members.
func (r *root) loader() upsert.JointLoader {
	return upsert.JointLoader{
		SinkOf: func(table stage.Sink) *upsert.Sink {
			return features.Of(table).Sink.(jointSink).Member.(*upsert.Sink)
		},
		Order: r.Order,
		Begin: func(ctx context.Context, first upsert.Store) (upsert.JointTx, error) {
			return first.(*store).beginJoint(ctx)
		},
	}
}

// Sweep rolls back the open transaction. A root has no staged files to delete.
func (r *root) Sweep(context.Context, runstate.Token, []runstate.Handle) error {
	r.open.Rollback()
	return nil
}

// Close rolls back the open transaction, and releases the connections.
func (r *root) Close() error {
	r.open.Rollback()
	return r.Member.Close()
}
