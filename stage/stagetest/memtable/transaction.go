package memtable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// A transaction is a list of statements. Each new one sees the committed state with the earlier ones
// replayed on it, and so does the commit. Only records are locked, which is what orders runs.

const lockTimeout = 10 * time.Second

var (
	errLocked = errors.New("another transaction has locked the record")
	errEnded  = errors.New("the connection is closed")
)

type transaction struct {
	client     *client
	statements []func(*state) error
	savepoints []savepoint
	ended      chan struct{}
	end        sync.Once
}

type savepoint struct {
	name       string
	statements int
}

var _ upsert.SharedTx = (*transaction)(nil)

func (c *client) begin() *transaction { return &transaction{client: c, ended: make(chan struct{})} }

// request sends a request of the transaction, which ends if that or its reply is lost.
func (x *transaction) request(ctx context.Context, call Call, send func() error) error {
	if err := x.Ping(ctx); err != nil {
		return err
	}

	var reply error
	err := x.client.callAlone(ctx, call, func() error {
		reply = send()
		return reply
	})
	if !errors.Is(err, reply) {
		x.rollback()
	}
	return err
}

func (x *transaction) replay(s *state) error {
	for _, statement := range x.statements {
		if err := statement(s); err != nil {
			return err
		}
	}
	return nil
}

// view returns the state that the transaction sees.
func (x *transaction) view() (*state, error) {
	s := x.client.db.committed().clone()
	return s, x.replay(s)
}

func (x *transaction) table(name string) (*table, error) {
	s, err := x.view()
	if err == nil && s.tables[name] == nil {
		err = missing(name)
	}
	return s.tables[name], err
}

// execute adds a statement unless it fails.
func (x *transaction) execute(statement func(*state) error) error {
	s, err := x.view()
	if err != nil {
		return err
	}
	if err := statement(s); err != nil {
		return err
	}
	x.statements = append(x.statements, statement)
	return nil
}

func (x *transaction) swap(ctx context.Context, table string, swap upsert.Swap) error {
	r := record{table, swap.Name}
	if err := x.lock(ctx, r); err != nil {
		return err
	}
	before := slices.Clone(swap.Old)
	after := slices.Clone(swap.New)
	return x.execute(func(s *state) error {
		stored, exists := s.records[r]
		if exists != (before != nil) || !bytes.Equal(stored, before) {
			return upsert.ErrConflict
		}
		s.records[r] = after
		return nil
	})
}

// lock waits until no other transaction has written a record, and keeps them from doing so.
func (x *transaction) lock(ctx context.Context, r record) error {
	for {
		holder := x.tryLock(r)
		if holder == x {
			return nil
		}
		select {
		case <-holder.ended:
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(lockTimeout):
			return errLocked
		}
	}
}

func (x *transaction) tryLock(r record) (holder *transaction) {
	db := x.client.db
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.locks[r] == nil {
		db.locks[r] = x
	}
	return db.locks[r]
}

// apply makes the statements visible.
func (x *transaction) apply() error { return x.client.db.update(x.replay) }

// rollback ends the transaction. It undoes nothing that has been applied.
func (x *transaction) rollback() {
	x.end.Do(func() {
		db := x.client.db
		db.mu.Lock()
		defer db.mu.Unlock()
		maps.DeleteFunc(db.locks, func(_ record, holder *transaction) bool { return holder == x })
		close(x.ended)
	})
}

func (x *transaction) End(ctx context.Context, commit bool) error {
	defer x.rollback()
	if !commit {
		return nil
	}
	return x.request(ctx, Call{Name: "commit", Modifies: true}, x.apply)
}

// Exec runs a savepoint statement.
func (x *transaction) Exec(ctx context.Context, statement string) error {
	verb, name, _ := strings.Cut(statement, "SAVEPOINT ")
	return x.request(ctx, Call{Name: statement}, func() error {
		if verb == "" {
			x.savepoints = append(x.savepoints, savepoint{name, len(x.statements)})
			return nil
		}
		for i, s := range slices.Backward(x.savepoints) {
			if s.name == name && verb == "RELEASE " {
				x.savepoints = x.savepoints[:i]
				return nil
			}
			if s.name == name && verb == "ROLLBACK TO " {
				x.savepoints = x.savepoints[:i+1]
				x.statements = x.statements[:s.statements]
				return nil
			}
		}
		return fmt.Errorf("cannot execute %s", statement)
	})
}

// Ping is not a Call, because a timer sends it.
func (x *transaction) Ping(context.Context) error {
	select {
	case <-x.ended:
		return errEnded
	default:
		return nil
	}
}

func (x *transaction) On(table upsert.SQLTable) upsert.MirrorTx {
	t := table.(*openTable)
	return tableTx{transaction: x, name: t.store.name, columns: t.columns}
}

func (x *transaction) Insert(ctx context.Context, records []upsert.NewRecord) (int, error) {
	for i, r := range records {
		if err := x.Records(r.Store).Swap(ctx, upsert.Swap{Name: r.Name, New: r.Data}); err != nil {
			return i, err
		}
	}
	return 0, nil
}

func (x *transaction) Rows(table upsert.SQLTable) upsert.Tx { return x.On(table) }

func (x *transaction) Records(s upsert.Store) upsert.Tx {
	return tableTx{transaction: x, name: s.(*store).name}
}
