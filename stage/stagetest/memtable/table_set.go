package memtable

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// These methods complete sqlsink.Store.

func (s *store) Info() sqlsink.Info {
	return sqlsink.Info{Settings: s.Settings, Role: sqlsink.RoleOf(s.at), Server: backendName, To: s.at.To, Name: s.name, Catalog: s.name}
}

func (s *store) Warnings() []message.Message { return nil }

func (s *store) Absent(context.Context) (bool, error) { return s.absent, nil }

func (s *store) ForgetKeys(context.Context) {}

func (s *store) ReferringKeys(context.Context) ([]upsert.ForeignKey, error) {
	return slices.DeleteFunc(s.db.committed().foreignKeys(), func(fk upsert.ForeignKey) bool { return fk.Parent != s.name }), nil
}

// Replaced selects all rows, because these tables have no replace_where.
func (s *store) Replaced(context.Context) (sqlsink.Selection, error) {
	return sqlsink.Selection{Condition: "true"}, nil
}

// QueryInt can only count the table's rows. A transaction checks the foreign keys by itself.
func (s *store) QueryInt(ctx context.Context, query string, _ ...any) (int64, error) {
	if !strings.HasPrefix(query, "SELECT count(*)") {
		return 0, stage.ErrUnverifiable
	}
	return s.Count(ctx)
}

func (s *store) ExplainBusy(err error) error {
	if s.IsBusy(err) {
		return fmt.Errorf("%w: %w", stage.ErrBusy, err)
	}
	return err
}

func (s *store) BeginJoint(context.Context) (upsert.JointTx, error) { return jointTx{s.begin()}, nil }

// jointTx implements upsert.JointTx.
type jointTx struct{ *transaction }

func (x jointTx) Commit(ctx context.Context) error { return x.End(ctx, true) }

func (x jointTx) Rollback() { x.rollback() }
