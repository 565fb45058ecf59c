package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// notesPerDelete bounds the size and duration of one statement.
const notesPerDelete = 20000

// prunedNote is the primary key of a note.
type prunedNote struct {
	Target string `json:"target"`
	Name   string `json:"name"`
}

// NoteSizes implements features.NotePruner.
func (s *sink) NoteSizes(ctx context.Context) (map[string]int64, error) {
	type note struct {
		Name  string
		Bytes int64
	}
	notes, err := dbconn.Collect[note](s.read(ctx, "SELECT name, octet_length(data) AS bytes FROM "+s.metadata+" WHERE target = arg1", s.bareName))

	sizes := map[string]int64{}
	for _, n := range notes {
		sizes[n.Name] = n.Bytes
	}
	return sizes, err
}

// PruneNotes implements features.NotePruner. A run's rows in clinkctl_commits go with its receipt.
func (s *sink) PruneNotes(ctx context.Context, names []string) error {
	notes := make([]prunedNote, len(names))
	for i, name := range names {
		notes[i] = prunedNote{s.bareName, name}
	}

	send := func(ctx context.Context, requests [][]prunedNote) []batch.Result[struct{}] {
		return batch.Failed[struct{}](len(requests), s.deleteNotes(ctx, slices.Concat(requests...)))
	}
	_, err := batch.Do(ctx, s.batchKey(s.schema), notes, send)
	return err
}

// deleteNotes deletes notes of any tables of the sink's schema.
func (s *sink) deleteNotes(ctx context.Context, notes []prunedNote) error {
	for chunk := range slices.Chunk(notes, notesPerDelete) {
		list, _ := json.Marshal(chunk) // strings cannot fail
		_, err := s.query(ctx, `WITH deleted AS (
				DELETE FROM `+s.metadata+` m USING json_to_recordset($1) old (target text, name text)
				WHERE m.target = old.target AND m.name = old.name RETURNING m.target, m.name)
			DELETE FROM `+s.commits+` c USING deleted d
			WHERE starts_with(d.name, '`+features.ReceiptPrefix+`') AND c.target = d.target AND c.run = split_part(d.name, '/', 2)`, string(list))
		if sqlState(err) == insufficientPrivilege {
			return s.adviseDeleteGrant(ctx, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adviseDeleteGrant adds the remedy for a role that may not delete from the bookkeeping tables.
func (s *sink) adviseDeleteGrant(ctx context.Context, denied error) error {
	role, err := s.query(ctx, selectRole)
	if err != nil {
		return denied
	}

	grant := fmt.Sprintf("GRANT DELETE ON %s, %s TO %s;", s.metadata, s.commits, role.Value())
	return advice.Errorf("%w; have the owner run: %s", denied, advice.SQL(grant))
}
