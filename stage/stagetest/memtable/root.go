package memtable

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// root is the root of a table set. It has the notes, and loads the appended and replaced members.
type root struct {
	upsert.Member
	features.NotePruner
	client *client

	open opentx.Holder
}

var _ features.JointLoader = (*root)(nil)

// CheckSchema accepts any columns, because a root receives no rows.
func (r *root) CheckSchema(context.Context, *columnar.Schema) error { return nil }

func (r *root) Order(ctx context.Context, tables []stage.Sink) ([]int, error) {
	now, err := r.client.read(ctx, "describe", "")
	if err != nil {
		return nil, err
	}
	var names []string
	for _, t := range tables {
		names = append(names, features.Of(t).Sink.(interface{ tableName() string }).tableName())
	}
	var references []loadorder.Reference
	for _, fk := range now.foreignKeys() {
		ref := loadorder.Reference{Child: slices.Index(names, fk.Child), Parent: slices.Index(names, fk.Parent)}
		if ref.Child >= 0 && ref.Parent >= 0 {
			references = append(references, ref)
		}
	}
	order, _ := loadorder.Sort(len(tables), references) // with a cycle, the rows decide
	return order, nil
}

func (r *root) LoadAll(ctx context.Context, loads []features.TableLoad) error {
	err := r.open.Load(ctx, opentx.TablesOfType[jointSink](loads), r.loader().Load)
	_, isViolation := errors.AsType[*stage.Violation](err)
	switch {
	case isViolation:
		return tablename.Attribute(&format.DataError{Offset: format.Unplaced, Reason: advice.Plain(err.Error())}, err)
	case errors.Is(err, errLocked):
		return fmt.Errorf("%w: %w", stage.ErrBusy, err)
	case errors.Is(err, stage.ErrRejected), errors.Is(err, stage.ErrRefused): // no row is at fault
		return tablename.Attribute(cause.Tag(fmt.Errorf("%v", err), stage.ErrUnpublishable), err)
	}
	return err
}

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
		Begin: func(context.Context, upsert.Store) (upsert.JointTx, error) {
			return jointTx{r.client.begin()}, nil
		},
	}
}

// jointTx implements upsert.JointTx.
type jointTx struct{ *transaction }

func (x jointTx) Commit(ctx context.Context) error { return x.End(ctx, true) }

func (x jointTx) Rollback() { x.rollback() }

// Sweep rolls back the open transaction. A root has no spool files.
func (r *root) Sweep(context.Context, runstate.Token, []runstate.Handle) error {
	r.open.Rollback()
	return nil
}

func (r *root) Close() error {
	r.open.Rollback()
	return r.Member.Close()
}
