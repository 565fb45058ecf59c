package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

const (
	// notesPerDelete keeps a statement within the memory of MySQL's range optimizer. Beyond that, it would
	// scan and lock the whole table.
	notesPerDelete = 2000
	// maxKeyText is the most bytes that a statement needs to name one note.
	maxKeyText = 1100
)

// NoteSizes implements features.NotePruner.
func (s *store) NoteSizes(ctx context.Context) (map[string]int64, error) {
	return batch.Do(ctx, s.recordTable(), s.bareName, s.measureNotes)
}

// measureNotes answers NoteSizes for several tables of the store's database.
func (s *store) measureNotes(ctx context.Context, targets []string) []batch.Result[map[string]int64] {
	sizes := map[string]map[string]int64{}
	var literals []string
	for _, target := range targets {
		sizes[target] = map[string]int64{}
		literals = append(literals, bytesLiteral(target))
	}

	type note struct {
		Target, Name string
		Bytes        int64
	}
	notes, err := dbconn.Collect[note](s.query(ctx,
		"SELECT target, name, length(data) AS bytes FROM "+s.metadata+" WHERE target IN ("+strings.Join(literals, ", ")+")"))
	if err != nil {
		return batch.Failed[map[string]int64](len(targets), err)
	}
	for _, n := range notes {
		sizes[n.Target][n.Name] = n.Bytes
	}

	results := make([]batch.Result[map[string]int64], len(targets))
	for i, target := range targets {
		results[i].Value = sizes[target]
	}
	return results
}

// PruneNotes implements features.NotePruner.
func (s *store) PruneNotes(ctx context.Context, names []string) error {
	notes := make([]recordKey, len(names))
	for i, name := range names {
		notes[i] = recordKey{s.bareName, name}
	}

	send := func(ctx context.Context, requests [][]recordKey) []batch.Result[struct{}] {
		return batch.Failed[struct{}](len(requests), s.deleteNotes(ctx, slices.Concat(requests...)))
	}
	_, err := batch.Do(ctx, s.recordTable(), notes, send)
	return err
}

// deleteNotes deletes notes of any tables of the store's database.
func (s *store) deleteNotes(ctx context.Context, notes []recordKey) error {
	size := min(notesPerDelete, max(1, (s.maxPacket-packetOverhead)/maxKeyText))
	for chunk := range slices.Chunk(notes, size) {
		keys := make([]string, len(chunk))
		for i, n := range chunk {
			keys[i] = "target = " + bytesLiteral(n.target) + " AND " + nameIs(n.name)
		}

		// A scan would wait for the receipts of a run in progress. Only this form of DELETE takes an index hint.
		err := s.exec(ctx, "DELETE "+s.metadata+" FROM "+s.metadata+" FORCE INDEX (PRIMARY) WHERE "+strings.Join(keys, " OR "))
		if denied(err) {
			return s.adviseDeleteGrant(ctx, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adviseDeleteGrant adds the remedy for a user who may not delete from the metadata table.
func (s *store) adviseDeleteGrant(ctx context.Context, refusal error) error {
	grant, err := s.grantStatement(ctx, "DELETE", s.metadata)
	if err != nil {
		return refusal
	}
	return advice.Errorf("%w; have an administrator run: %s", refusal, advice.SQL(grant))
}
