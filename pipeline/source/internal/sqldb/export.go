package sqldb

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/clinkctl/clinkctl/runstate"
)

// Portable is a Database whose snapshot other processes can join.
type Portable interface {
	// Export is called after Partition. It returns nil if only this session can read the relation.
	Export(ctx context.Context, r Relation) (json.RawMessage, error)
	// Import is Begin in an exported snapshot.
	Import(ctx context.Context, r Relation, snapshot json.RawMessage) ([]Field, error)
}

// exportedPart is what another process needs, besides the plan, to read a part.
type exportedPart struct {
	Snapshot json.RawMessage `json:"snapshot"`
	Name     string          `json:"name"`
	Only     bool            `json:"only,omitempty"`
	Filter   string          `json:"filter,omitempty"`
	Rows     int64           `json:"rows"`
	RowBytes int64           `json:"row_bytes,omitempty"`
}

// Export implements remote.Exporter.
func (s *snapshot) Export(ctx context.Context) ([]json.RawMessage, error) {
	db, ok := s.db.(Portable)
	if !ok || s.order != "" {
		return nil, nil
	}
	exported, err := db.Export(ctx, s.relation)
	if err != nil || exported == nil {
		return nil, s.failed(err)
	}
	splits := make([]json.RawMessage, len(s.parts))
	for i, part := range s.parts {
		r := s.relation.Where(s.window).Where(part.Where)
		splits[i], err = json.Marshal(exportedPart{
			Snapshot: exported,
			Name:     s.partName(i),
			Only:     r.Only,
			Filter:   r.Filter,
			Rows:     part.Rows,
			RowBytes: part.RowBytes,
		})
		if err != nil {
			return nil, err
		}
	}
	return splits, nil
}

// Import implements remote.Importer.
func (s *snapshot) Import(ctx context.Context, split json.RawMessage) error {
	db, ok := s.db.(Portable)
	if !ok {
		return errors.ErrUnsupported
	}
	var part exportedPart
	if err := json.Unmarshal(split, &part); err != nil {
		return err
	}
	s.relation.Only, s.relation.Filter = part.Only, part.Filter
	s.parts = []Part{{Rows: part.Rows, RowBytes: part.RowBytes}}
	s.importedName = part.Name
	fields, err := db.Import(ctx, s.relation, part.Snapshot)
	if err != nil {
		return s.failed(err)
	}
	if err := s.setFields(fields); err != nil {
		return s.failed(err)
	}
	return s.Bind(ctx, s.plan)
}

func (t *table) SplitInto(ctx context.Context, n int) ([]runstate.Split, error) {
	return alone(ctx, t.set, func(ctx context.Context) ([]runstate.Split, error) { return t.s.SplitInto(ctx, n) })
}

func (t *table) Export(ctx context.Context) ([]json.RawMessage, error) {
	return alone(ctx, t.set, t.s.Export)
}
