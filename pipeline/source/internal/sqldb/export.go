package sqldb

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/clinkctl/clinkctl/runstate"
)

// Portable is a Database whose snapshot other processes can join.
type Portable interface {
	// Export returns the description of the snapshot that Import takes, or nil if only this session
	// can read the relation. It is called after Partition.
	Export(ctx context.Context, r Relation) (json.RawMessage, error)
	// Import joins an exported snapshot and returns the relation's columns. It replaces Begin.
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

// Export implements remote.Exporter. It returns an encoded exportedPart for each part, or nil if
// this process must read the rows itself, because they are sorted or the snapshot cannot be shared.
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

// Import implements remote.Importer. It joins another process's snapshot, and makes one part from
// that process's Export the only part of s.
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

// SplitInto implements remote.Exporter for a table of a shared snapshot. It waits until no other
// table uses the server.
func (t *table) SplitInto(ctx context.Context, n int) ([]runstate.Split, error) {
	return alone(ctx, t.set, func(ctx context.Context) ([]runstate.Split, error) { return t.s.SplitInto(ctx, n) })
}

// Export implements remote.Exporter for a table of a shared snapshot. It waits until no other table
// uses the server.
func (t *table) Export(ctx context.Context) ([]json.RawMessage, error) {
	return alone(ctx, t.set, t.s.Export)
}
