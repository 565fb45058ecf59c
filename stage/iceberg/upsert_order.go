//go:build !slim

package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// An upsert must not overwrite the rows of an export that began later. Commits are atomic, so a claim
// locks nothing: the order is checked before the decision, and again at the commit.

// lastUpsertProperty holds the ID of the newest export that has upserted.
const lastUpsertProperty = "clinkctl.last-upsert"

// upsertBase is the base note of an upsert: what its run saw just before it decided to commit.
type upsertBase struct {
	Export runstate.Token   `json:"export"`
	Seen   []runstate.Token `json:"seen"` // the result of lastWriters
}

// upsertReceipt is the value of an upsert's receipt. The counts include the export's earlier runs.
type upsertReceipt struct {
	Export runstate.Token `json:"export"`
	stage.Changes
}

// upsertReceiptOf returns the zero value if the run has no such receipt.
func upsertReceiptOf(t *table.Table, run runstate.Token) (r upsertReceipt) {
	if json.Unmarshal([]byte(t.Properties()[receiptPrefix+string(run)]), &r) != nil {
		return upsertReceipt{}
	}
	return r
}

// lastWriters returns the IDs of the table's last upsert and last full replace. Either may be empty.
func lastWriters(m table.Metadata) []runstate.Token {
	p := m.Properties()
	return []runstate.Token{runstate.Token(p[lastUpsertProperty]), runstate.Token(p[lastReplaceProperty])}
}

// overtaker returns a newer export that has written since b, or "".
func (s settings) overtaker(m table.Metadata, b upsertBase) runstate.Token {
	if s.queue || s.changes { // a mirror's runs follow one another
		return ""
	}
	for _, writer := range lastWriters(m) {
		if writer > b.Export && !slices.Contains(b.Seen, writer) {
			return writer
		}
	}
	return ""
}

// Claim implements stage.Claimer.
func (s upsertSink) Claim(ctx context.Context, run, export runstate.Token, _ []byte) error {
	if s.changes {
		return nil
	}
	t, done, err := s.receipt(ctx, run)
	if err != nil || done {
		return err
	}

	// A writer whose ID lies in the future had a wrong clock, so it does not count as newer than this run.
	ahead := slices.DeleteFunc(lastWriters(s.opened), func(writer runstate.Token) bool { return !writer.Began().After(s.openedAt) })
	if newer := s.overtaker(t.Metadata(), upsertBase{export, ahead}); newer != "" {
		return upsert.Superseded(newer)
	}

	note, err := json.Marshal(upsertBase{export, lastWriters(t.Metadata())})
	if err != nil {
		return err
	}
	return s.putBase(ctx, run, note)
}

// Claimant implements stage.Claimer.
func (upsertSink) Claimant(context.Context, runstate.Token) (*stage.Transaction, error) {
	return nil, nil
}

// Release implements stage.Claimer.
func (upsertSink) Release(context.Context, runstate.Token) error { return nil }

// Fence implements stage.Claimer. No artifact is ever partly applied.
func (upsertSink) Fence(context.Context, runstate.Handle) error { return nil }

// Changes implements stage.Claimer.
func (s upsertSink) Changes(ctx context.Context, run runstate.Token) (stage.Changes, error) {
	if t := s.lastLoaded(); hasReceipt(t, run) { // a receipt never changes
		return upsertReceiptOf(t, run).Changes, nil
	}

	t, err := s.reload(ctx)
	if err != nil {
		return stage.Changes{}, err
	}
	return upsertReceiptOf(t, run).Changes, nil
}

// checkOrder returns the run's export, or features.ErrTooLate if a newer one has written to t.
func (c *upsertCommit) checkOrder(ctx context.Context, t *table.Table) (runstate.Token, error) {
	b := upsertBase{Export: c.run}
	if err := c.readBase(ctx, c.run, &b); ignore(err, fs.ErrNotExist) != nil {
		return "", err
	}
	if newer := c.overtaker(t.Metadata(), b); newer != "" {
		return "", fmt.Errorf("%w: the run is superseded: the newer run %s has already written to table %s; resolve this run as lost, "+
			"and repeat it only if its rows should overwrite the newer ones", features.ErrTooLate, newer, c.table)
	}
	return b.Export, nil
}

// records returns the table properties that record the commit.
func (c *upsertCommit) records(t *table.Table, export runstate.Token) iceberg.Properties {
	r := upsertReceipt{export, c.counts}
	for _, run := range receiptsOf(t) {
		if earlier := upsertReceiptOf(t, run); earlier.Export == export {
			r.Upserts += earlier.Upserts
			r.Deletes += earlier.Deletes
			r.Netted += earlier.Netted
			break
		}
	}

	newest := string(export)
	if c.queue {
		newest = max(newest, t.Properties()[lastUpsertProperty])
	}
	receipt, _ := json.Marshal(r) // cannot fail
	return iceberg.Properties{receiptPrefix + string(c.run): string(receipt), lastUpsertProperty: newest}
}
