package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// recordTable is the metadata table of one database. It is the key of a batch, so that one statement
// serves the records of all tables.
type recordTable struct {
	pool *pool
	name string // qualified and quoted
}

func (s *store) recordTable() recordTable { return recordTable{s.pool, s.metadata} }

// recordKey is the primary key of a metadata record.
type recordKey struct{ target, name string }

// nameIs returns the SQL condition for the records with a name.
func nameIs(name string) string { return "name = " + bytesLiteral(name) }

// nameHasPrefix returns the SQL condition for the records whose names begin with prefix. Names are
// ASCII, so "\x7f" ends the range.
func nameHasPrefix(prefix string) string {
	return "name >= " + bytesLiteral(prefix) + " AND name < " + bytesLiteral(prefix+"\x7f")
}

// from returns the FROM and WHERE clauses that select the records that match any of the keys. Keys
// with the same name share a list of targets, because the server tests each row against each OR.
func (t recordTable) from(keys []recordKey, matchName func(string) string) string {
	targets := map[string][]string{}
	for _, key := range keys {
		targets[key.name] = append(targets[key.name], bytesLiteral(key.target))
	}

	var conditions []string
	for name, all := range targets {
		for some := range slices.Chunk(all, maxListedNames) {
			conditions = append(conditions, matchName(name)+" AND target IN ("+strings.Join(some, ", ")+")")
		}
	}
	return " FROM " + t.name + " WHERE " + strings.Join(conditions, " OR ")
}

// Get returns a metadata record, or nil if the record or the metadata table does not exist.
func (s *store) Get(ctx context.Context, name string) ([]byte, error) {
	records := s.recordTable()
	data, err := batch.Do(ctx, records, recordKey{s.bareName, name}, records.get)
	if errorNumber(err) == noSuchTable {
		return nil, nil
	}
	return data, err
}

// List returns the names of the metadata records that begin with prefix.
func (s *store) List(ctx context.Context, prefix string) ([]string, error) {
	records := s.recordTable()
	return batch.Do(ctx, records, recordKey{s.bareName, prefix}, records.list)
}

// get is the batch.Sender of Get.
func (t recordTable) get(ctx context.Context, keys []recordKey) []batch.Result[[]byte] {
	from := t.from(keys, nameIs)
	if len(from) > t.pool.scriptBytes() && len(keys) > 1 {
		return batch.InHalves(ctx, keys, t.get)
	}

	type record struct{ Target, Name, Data string }
	records, err := dbconn.Collect[record](t.pool.query(ctx, "SELECT target, name, data"+from))
	if err != nil {
		return batch.Failed[[]byte](len(keys), err)
	}

	found := map[recordKey]string{}
	for _, r := range records {
		found[recordKey{r.Target, r.Name}] = r.Data
	}

	results := make([]batch.Result[[]byte], len(keys))
	for i, key := range keys {
		if data, exists := found[key]; exists {
			results[i].Value = []byte(data)
		}
	}
	return results
}

// list is the batch.Sender of List.
func (t recordTable) list(ctx context.Context, prefixes []recordKey) []batch.Result[[]string] {
	from := t.from(prefixes, nameHasPrefix)
	if len(from) > t.pool.scriptBytes() && len(prefixes) > 1 {
		return batch.InHalves(ctx, prefixes, t.list)
	}

	type record struct{ Target, Name string }
	records, err := dbconn.Collect[record](t.pool.query(ctx, "SELECT target, name"+from))
	if err != nil {
		return batch.Failed[[]string](len(prefixes), err)
	}

	byTarget := map[string][]string{}
	for _, r := range records {
		byTarget[r.Target] = append(byTarget[r.Target], r.Name)
	}

	results := make([]batch.Result[[]string], len(prefixes))
	for i, prefix := range prefixes {
		for _, name := range byTarget[prefix.target] {
			if strings.HasPrefix(name, prefix.name) {
				results[i].Value = append(results[i].Value, name)
			}
		}
	}
	return results
}
