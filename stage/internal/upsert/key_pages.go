package upsert

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// keysPerPage bounds the memory of a scan. Servers limit an indexed key to about 3 KB.
const keysPerPage = 8192

// KeyPager reads a table's keys in an order that only the server needs to know.
type KeyPager interface {
	// Order returns a text that changes whenever the order of the keys may have changed.
	Order() string

	// ReadPage visits the first limit keys that follow a key which it has visited before, or the
	// table's first keys if after is nil. A key is valid only during its visit.
	ReadPage(ctx context.Context, after [][]byte, limit int, visit func(key [][]byte) error) error
}

// ScanKeys implements stage.Mirror.ScanKeys by keyset pagination. It buffers each page, so
// that no query is open during a visit.
//
// A bookmark is a digest of the order, followed by the last visited key as a Tuple. It says nothing
// about a table with another order, whose scan therefore starts again.
func ScanKeys(ctx context.Context, pager KeyPager, scan stage.KeyScan, visit func([][]byte) error) ([]byte, error) {
	digest := sha256.Sum256([]byte(pager.Order()))
	order := digest[:8]

	var last Tuple
	if key, sameOrder := bytes.CutPrefix(scan.After, order); sameOrder {
		last = key
	}

	var page Tuple // the fields of all its keys
	key := make([][]byte, len(scan.Key))
	for left := scan.Limit; left > 0; left -= keysPerPage {
		var after [][]byte
		for _, value := range last.All() {
			after = append(after, value)
		}

		// One more key shows whether the page is the last.
		size := min(left, keysPerPage)
		page = page[:0]
		err := pager.ReadPage(ctx, after, size+1, func(found [][]byte) error {
			page = page.Append(found...)
			return nil
		})
		if err != nil {
			return nil, err
		}

		rest := page
		for visited := 0; visited < size && len(rest) > 0; visited++ {
			for i := range key {
				key[i], rest = rest.Next()
			}
			if visited == size-1 {
				last = Tuple(nil).Append(key...)
			}
			if err := visit(key); err != nil {
				return nil, err
			}
		}
		if len(rest) == 0 {
			return nil, nil
		}
	}

	return slices.Concat(order, []byte(last)), nil
}

// KeyOrder returns the position in key of each column of an index, or nil unless both have the same
// columns.
func KeyOrder(index, key []string) (positions []int) {
	if len(index) != len(key) || !Leads(index, key) {
		return nil
	}

	for _, name := range index {
		positions = append(positions, slices.Index(key, name))
	}
	return positions
}

// NoKeyIndex returns the stage.ErrUnsearchable of a table that has no index to scan a key by.
func NoKeyIndex(table string, key []string) error {
	return Unsearchable(fmt.Errorf("%s has no primary key or equivalent index on (%s)", table, strings.Join(key, ", ")))
}

// KeySatisfies reports whether rows with distinct keys satisfy some unique indexes, because the
// columns of each include the whole key. Like Match, it ignores case.
func (s Settings) KeySatisfies(indexes map[string][]string) bool {
	if len(s.PrimaryKey) == 0 {
		return len(indexes) == 0
	}

	for _, columns := range indexes {
		for _, name := range s.PrimaryKey {
			if !slices.ContainsFunc(columns, func(column string) bool { return strings.EqualFold(column, name) }) {
				return false
			}
		}
	}
	return true
}
