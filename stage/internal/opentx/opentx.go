// Package opentx keeps a database transaction open across a run's commit decision.
//
// A run that writes several tables loads them all in one transaction before it decides to commit,
// so that a violated constraint can still abort the run. It commits that transaction after the
// decision. An open transaction dies with its connection or process, so if it is gone by then, the
// load is replayed from the staged files. The transaction also inserts receipts, which are rows
// that prove its commit, and these keep a replay from loading the same rows twice.
//
// [Holder] implements this sequence for every features.JointLoader and features.JointMirror. A connector
// supplies the statements, as a [LoadFunc] and a [Tx]. Start reading at [Holder.Commit].
package opentx

import (
	"context"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
)

// Tx is a transaction that has loaded its tables. The Holder calls exactly one of its methods,
// once. Both release the connection.
type Tx interface {
	// Commit commits the transaction. After an error, it may or may not have taken effect.
	Commit(ctx context.Context) error
	// Rollback discards the transaction. It cannot fail, since closing the connection also does that.
	Rollback()
}

// LoadFunc begins a transaction, writes the rows and receipts of the tables, and leaves the
// transaction open. It must skip tables whose receipts are committed, and may return a nil Tx if
// that leaves nothing to do. After an error, no transaction is open.
type LoadFunc func(ctx context.Context, tables []features.TableLoad) (Tx, error)

// Holder holds at most one open transaction. Its zero value is ready to use. Concurrent calls run
// one after another.
type Holder struct {
	mu     sync.Mutex
	tx     Tx         // nil unless a transaction awaits the decision
	loaded []artifact // the staged files that tx has loaded
}

// Load loads the tables before the decision, and keeps the transaction open. It first rolls back
// any earlier transaction, whose locks the new one would wait for.
func (h *Holder) Load(ctx context.Context, tables []features.TableLoad, load LoadFunc) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.rollback()
	tx, err := load(ctx, tables)
	if err != nil || tx == nil {
		return err
	}

	h.tx = tx
	h.loaded = artifactsOf(tables)
	return nil
}

// Commit commits the tables after the decision. If no transaction is open for exactly these staged
// files, or its commit fails, replay loads them again. Commit is idempotent, and leaves no
// transaction open.
func (h *Holder) Commit(ctx context.Context, tables []features.TableLoad, replay LoadFunc) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	isLoaded := h.tx != nil && slices.Equal(h.loaded, artifactsOf(tables))
	if isLoaded {
		// An error can be dropped: the replay learns from the receipts whether the commit took effect.
		if err := commit(ctx, h.take(), tables); err == nil {
			return nil
		}
	}

	h.rollback()
	tx, err := replay(ctx, tables)
	if err != nil || tx == nil {
		return err
	}
	return commit(ctx, tx, tables)
}

// commit commits a transaction if the caller confirms it. That a receipt could be inserted is not proof
// enough, because the receipts of old runs may have been pruned.
func commit(ctx context.Context, tx Tx, tables []features.TableLoad) error {
	if len(tables) > 0 && tables[0].Confirm != nil {
		if err := tables[0].Confirm(ctx); err != nil {
			tx.Rollback()
			return err
		}
	}
	return tx.Commit(ctx)
}

// Rollback discards the open transaction, if there is one.
func (h *Holder) Rollback() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.rollback()
}

// RollbackRun discards the open transaction only if it belongs to the given run.
func (h *Holder) RollbackRun(run runstate.Token) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if len(h.loaded) == 0 {
		return
	}

	// All files of a transaction are from one run, and have its ID in their names.
	first, err := runstate.ParseName(h.loaded[0].name)
	if err == nil && first.Run == run {
		h.rollback()
	}
}

// rollback discards the open transaction, if there is one. The caller holds mu.
func (h *Holder) rollback() {
	if tx := h.take(); tx != nil {
		tx.Rollback()
	}
}

// take empties the Holder, and returns its transaction or nil. The caller holds mu.
func (h *Holder) take() Tx {
	tx := h.tx
	h.tx = nil
	h.loaded = nil
	return tx
}

// artifact identifies a staged file. The name is not enough: tables share names, and a file that
// is staged again keeps its name but may have other rows, or another receipt in its payload.
type artifact struct {
	place, name, digest, payload string
}

func artifactsOf(tables []features.TableLoad) []artifact {
	var all []artifact
	for _, table := range tables {
		for _, h := range table.Handles {
			all = append(all, artifact{place: h.Place, name: h.Name, digest: h.Digest, payload: string(h.Payload)})
		}
	}
	return all
}

// TablesOfType returns the tables whose sink is an S. The root of a table set receives all of a
// run's tables, and uses this to leave out those that commit outside its transaction.
func TablesOfType[S any](tables []features.TableLoad) []features.TableLoad {
	var selected []features.TableLoad
	for _, table := range tables {
		if _, ok := features.Of(table.Table).Sink.(S); ok {
			selected = append(selected, table)
		}
	}
	return selected
}
