package upsert

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
)

var errChangelog = errors.New("the rows are a changelog")

// checkFolded returns a *format.DataError if two keys of the run differ, but the table's collation treats them
// as equal, so that one row would replace the other. Rows with deletes are a changelog, which may respell a key.
func (s *Sink) checkFolded(ctx context.Context, opened Table, handles []runstate.Handle) error {
	table, isSQL := opened.(SQLTable)
	if !isSQL || s.cfg.Changes || table.Traits().Collation == "" {
		return nil
	}

	tx, err := table.Begin(ctx, false)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	spellings := s.newDiskMap() // the hash of the first key with each identity
	defer spellings.close()
	seed := maphash.MakeSeed()

	var refusal error
	err = s.readBatches(ctx, handles, false, func(ops []Op) error {
		if slices.ContainsFunc(ops, func(op Op) bool { return op.Delete }) {
			return errChangelog
		}
		if refusal != nil {
			return nil
		}

		ids, err := identify(ctx, table, tx, ops)
		for i, id := range ids {
			own := int64(maphash.Bytes(seed, ops[i].Key) | 1)
			switch first := spellings.get(id); {
			case first == 0:
				spellings.set(id, own)
			case first != own && refusal == nil:
				refusal = refuseFolded(ops[i].Key, table.Traits())
			}
		}
		return cmp.Or(err, spellings.err)
	})
	if errors.Is(err, errChangelog) {
		return nil
	}
	return cmp.Or(err, refusal)
}

func refuseFolded(key Tuple, t Traits) error {
	return &format.DataError{
		Offset: format.Unplaced,
		Reason: advice.Textf("the key %s differs from that of an earlier row, but the collation %s of %s treats them as one", key, t.Collation, t.Name),
		Advice: advice.Plain("to keep both rows, give the key a binary collation; to merge them, spell the keys alike, as with lower() in a select list"),
	}
}
