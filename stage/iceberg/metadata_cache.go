//go:build !slim

package iceberg

import (
	"context"
	"crypto/sha256"
	"errors"

	"github.com/apache/iceberg-go/table"
)

// A run loads its table many times, and parsing the metadata takes longer with every snapshot. Each
// load still asks the catalog, but stops before it parses the same bytes again.

// loadedTable is a table, and a digest of the reply, or the name of the file, that it was parsed from.
type loadedTable struct {
	table  *table.Table
	digest [sha256.Size]byte
}

type loadedKey struct{}

var errSameMetadata = errors.New("the table's metadata has not changed")

// loadCached calls the catalog's LoadTable, and returns the previous table if its metadata is unchanged.
func (c *client) loadCached(ctx context.Context) (*table.Table, error) {
	var loaded loadedTable
	if last := c.loaded.Load(); last != nil {
		loaded = *last
	}
	t, err := c.catalog.LoadTable(context.WithValue(ctx, loadedKey{}, &loaded), c.identifier())
	if errors.Is(err, errSameMetadata) {
		return loaded.table, nil
	}
	if err == nil {
		c.loaded.Store(&loadedTable{t, loaded.digest})
	}
	return t, err
}

// lastLoaded returns the most recently loaded version of the table, without asking the catalog.
func (s *sink) lastLoaded() *table.Table { return s.loaded.Load().table }

// stopIfCached returns errSameMetadata if loadCached has read the same data from a location last time.
// A file needs no data, because it never changes.
func stopIfCached(ctx context.Context, location string, data []byte) error {
	loaded, _ := ctx.Value(loadedKey{}).(*loadedTable)
	if loaded == nil {
		return nil
	}
	digest := sha256.Sum256(append([]byte(location), data...))
	if digest == loaded.digest {
		return errSameMetadata
	}
	loaded.digest = digest
	return nil
}
