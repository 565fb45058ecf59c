package tabledef

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// IndexPrefix starts the name of each index that a job has copied from its source. The job drops
// no other index.
const IndexPrefix = "clinkctl_index_"

// The index methods that connectors treat specially, in lower case.
const (
	BTree    = "btree"
	Hash     = "hash"
	FullText = "fulltext"
)

// Index is an index on columns, without a predicate.
type Index struct {
	Name   string
	Method string
	Parts  []IndexPart
}

// IndexPart is one column of an Index.
type IndexPart struct {
	Column string
	Prefix int // the number of leading characters or bytes that are indexed; 0 for all
}

// Leading returns the index with its parts converted, up to the first that cannot be. An index on
// these still serves some of the same queries. The result may have no parts.
func (index Index) Leading(convert func(IndexPart) (IndexPart, bool)) Index {
	leading := Index{Method: index.Method}
	for _, part := range index.Parts {
		converted, ok := convert(part)
		if !ok {
			break
		}
		leading.Parts = append(leading.Parts, converted)
	}
	return leading
}

func (index Index) isCopied() bool { return strings.HasPrefix(index.Name, IndexPrefix) }

// serves reports whether an existing index makes a wanted one unnecessary. A copied index stands
// only for its own original, so that it leaves with it.
func (index Index) serves(wanted Index) bool {
	parts := index.Parts
	if index.Method == BTree && !index.isCopied() {
		parts = parts[:min(len(parts), len(wanted.Parts))]
	}

	sameColumn := func(a, b IndexPart) bool { return a.Column == b.Column }
	return index.Method == wanted.Method && slices.EqualFunc(parts, wanted.Parts, sameColumn)
}

// PlanIndexes compares a table's indexes with the wanted ones by their columns. It returns those
// to create, with names, and the copied indexes that are no longer wanted. tableID keeps the names
// apart from those of other tables.
func PlanIndexes(tableID string, present, wanted []Index) (create, drop []Index) {
	for _, index := range present {
		if index.isCopied() && !slices.ContainsFunc(wanted, index.serves) {
			drop = append(drop, index)
		}
	}

	for _, index := range wanted {
		all := slices.Concat(present, create)
		isServed := slices.ContainsFunc(all, func(other Index) bool { return other.serves(index) })
		if len(index.Parts) > 0 && !isServed {
			index.Name = unusedName(tableID, index, all)
			create = append(create, index)
		}
	}
	return create, drop
}

// unusedName derives a name from an index's columns, so that two processes choose the same one. The
// first choice may belong to an index whose column has since been renamed.
func unusedName(tableID string, index Index, others []Index) string {
	for attempt := 0; ; attempt++ {
		digest := sha256.Sum256(fmt.Appendln(nil, tableID, index.Method, index.Parts, attempt))
		name := fmt.Sprintf("%s%.8x", IndexPrefix, digest)
		if !slices.ContainsFunc(others, func(other Index) bool { return other.Name == name }) {
			return name
		}
	}
}
