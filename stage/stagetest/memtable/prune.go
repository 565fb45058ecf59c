package memtable

import (
	"context"
	"maps"
)

func (s *store) NoteSizes(ctx context.Context) (map[string]int64, error) {
	now, err := s.read(ctx, "list", s.name)
	if err != nil {
		return nil, err
	}

	sizes := map[string]int64{}
	for r, data := range now.records {
		if r.table == s.name {
			sizes[r.name] = int64(len(data))
		}
	}
	return sizes, nil
}

func (s *store) PruneNotes(ctx context.Context, names []string) error {
	return s.call(ctx, Call{Name: "prune", Table: s.name, Modifies: true}, func() error {
		return s.db.update(func(now *state) error {
			for _, name := range names {
				delete(now.records, record{s.name, name})
			}
			return nil
		})
	})
}

// RecordSizes returns the bytes of each metadata record, by its table, a space and its name.
func (db *Database) RecordSizes() map[string]int {
	sizes := map[string]int{}
	for r, data := range db.committed().records {
		sizes[r.table+" "+r.name] = len(data)
	}
	return sizes
}

// DeleteRecords deletes the metadata records whose names match, as an administrator might.
func (db *Database) DeleteRecords(matches func(name string) bool) error {
	return db.update(func(now *state) error {
		maps.DeleteFunc(now.records, func(r record, _ []byte) bool { return matches(r.name) })
		return nil
	})
}

// Assume gives the database the committed contents of another, as if that one's clients had worked here.
func (db *Database) Assume(other *Database) {
	contents := other.committed()
	db.mu.Lock()
	defer db.mu.Unlock()
	db.state = contents
}
