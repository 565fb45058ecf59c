package postgres

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/migration"
)

// The log does not show the rows that leave with a partition. A position therefore stores the range of
// each leaf, which SQL mirrors can delete.

// partitionLevels is a subquery for the partitionLevel of the relation c and of each of its ancestors,
// from the top. It gives pg_get_expr no relation, which that would lock.
const partitionLevels = `(SELECT json_agg(json_build_object('bound', pg_get_expr(p.relpartbound, 0), 'column', k.attname,
			'type', CASE WHEN kt.typtype = 'e' THEN 'text' WHEN kt.typnamespace = 'pg_catalog'::regnamespace THEN kt.typname END) ORDER BY up.n DESC)
		FROM pg_catalog.pg_partition_ancestors(c.oid) WITH ORDINALITY up(relid, n) JOIN pg_catalog.pg_class p ON p.oid = up.relid
			JOIN pg_catalog.pg_inherits ON inhrelid = p.oid JOIN pg_catalog.pg_partitioned_table ON partrelid = inhparent
			LEFT JOIN pg_catalog.pg_attribute k ON k.attrelid = partrelid AND k.attnum = partattrs[0] AND partnatts = 1
				AND (SELECT opcdefault FROM pg_catalog.pg_opclass WHERE oid = partclass[0])
				AND (SELECT collisdeterministic FROM pg_catalog.pg_collation WHERE oid = partcollation[0]) IS NOT FALSE
			LEFT JOIN pg_catalog.pg_type kt ON kt.oid = k.atttypid
		WHERE c.relispartition)`

// partitionLevel is the place of a partition in its parent.
type partitionLevel struct {
	Bound        string // such as FOR VALUES IN (1, 2)
	Column, Type string // "" unless the parent's key is one column that is compared in the ordinary way
}

var (
	// orderedKinds has the types that every mirror sorts as the source does.
	orderedKinds = map[string]columnar.Kind{
		"int2": columnar.Int64, "int4": columnar.Int64, "int8": columnar.Int64,
		"date": columnar.Date, "timestamp": columnar.Timestamp, "timestamptz": columnar.TimestampTZ,
	}

	// listedKinds has the types for which mirrors agree only on equality.
	listedKinds = map[string]columnar.Kind{"text": columnar.String, "varchar": columnar.String, "bool": columnar.Bool, "uuid": columnar.UUID}
)

// boundConstant matches one value of a bound. It excludes backslashes, whose meaning depends on a setting.
const boundConstant = `'(?:[^'\\]|'')*'|\w+`

var (
	boundValue    = regexp.MustCompile(boundConstant)
	intervalBound = regexp.MustCompile(`^FOR VALUES FROM \((` + boundConstant + `)\) TO \((` + boundConstant + `)\)$`)
	listBound     = regexp.MustCompile(`^FOR VALUES IN \(((?:(?:` + boundConstant + `)(?:, )?)+)\)$`)
)

// rangeOf returns the bounds of a leaf, down to the last level that mirrors can evaluate. If that is not
// the leaf's own, the range includes other leaves.
func rangeOf(levels []partitionLevel) (r migration.Range) {
	for _, level := range levels {
		bound, ok := level.parse()
		if !ok {
			break
		}
		r = append(r, bound)
	}
	return r
}

// parse reports false for a default or hash partition, and for a bound that a mirror may compare differently.
func (l partitionLevel) parse() (migration.Bound, bool) {
	b := migration.Bound{Column: l.Column, Kind: orderedKinds[l.Type]}
	if match := intervalBound.FindStringSubmatch(l.Bound); match != nil && b.Kind != 0 {
		var hasFrom, hasTo bool
		b.From, hasFrom = parseConstant(b.Kind, match[1])
		b.To, hasTo = parseConstant(b.Kind, match[2])
		return b, (hasFrom || match[1] == "MINVALUE") && (hasTo || match[2] == "MAXVALUE")
	}

	b.Kind = cmp.Or(b.Kind, listedKinds[l.Type])
	match := listBound.FindStringSubmatch(l.Bound)
	if match == nil || b.Kind == 0 {
		return b, false
	}

	for _, constant := range boundValue.FindAllString(match[1], -1) {
		if constant == "NULL" {
			b.Null = true
			continue
		}
		value, ok := parseConstant(b.Kind, constant)
		if !ok {
			return b, false
		}
		b.Values = append(b.Values, value)
	}
	return b, true
}

// parseConstant converts a match of boundConstant as migration.ParseValue does.
func parseConstant(kind columnar.Kind, constant string) (string, bool) {
	if constant[0] == '\'' {
		constant = strings.ReplaceAll(constant[1:len(constant)-1], "''", "'")
	}
	return migration.ParseValue(kind, constant)
}

// rangesOf returns ranges that have exactly the rows of some of a state's leaves. It reports false if
// the table's mirrors cannot delete those rows alone.
func (t *followed) rangesOf(state tableState, oids []string) (ranges []migration.Range, ok bool) {
	others := maps.Clone(state.Leaves)
	for _, oid := range oids {
		delete(others, oid)
	}

	for _, oid := range slices.Sorted(slices.Values(oids)) {
		own := state.Leaves[oid].Range
		if !t.CanDelete(own) {
			return nil, false
		}
		for _, other := range others {
			if own.Includes(other.Range) {
				return nil, false
			}
		}

		if !slices.ContainsFunc(ranges, func(r migration.Range) bool { return r.Includes(own) }) {
			ranges = append(ranges, own)
		}
	}
	return ranges, true
}
