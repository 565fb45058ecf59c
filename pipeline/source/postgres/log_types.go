package postgres

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
)

// Renaming an enum's label, or changing a composite type's attributes, changes the text of stored values
// without an entry in the log. A position therefore stores a digest of the types inside each column. That
// does not cover a label that is newer than the position, so log_labels.go also checks each logged value.

// firstUserOID is the lowest OID of an object that the server does not have from the start.
const firstUserOID = 16384

// userType is the catalog's entry for a type that is not built in.
type userType struct {
	OID        uint32
	Kind       string // as in pg_type.typtype, or arrayKind
	Element    uint32 // the type of an array's elements or of a range's bounds, or a domain's base type
	Highest    int    // the highest number of a composite type's attributes, including dropped ones
	Attributes []uint32
	Labels     []enumLabel // in the order of their OIDs
}

// The values of userType.Kind.
const (
	arrayKind      = "a"
	compositeKind  = "c"
	domainKind     = "d"
	enumKind       = "e"
	multirangeKind = "m"
	rangeKind      = "r"
)

// enumLabel is a value of an enum.
type enumLabel struct {
	OID, Text string
	Version   uint32 // xmin of its catalog row

	// Settled means that no change in the log can be older than its text: it still has the row that
	// CREATE TYPE wrote, or its row is too old for transaction IDs to be compared.
	Settled bool
}

// String returns what columnState.Labels stores.
func (l enumLabel) String() string { return l.OID + " " + l.Text }

// typesQuery returns a userType as JSON for each of the types $1, and for all types inside them. Labels that
// share their transaction and command were written by CREATE TYPE, because ALTER TYPE writes only one.
const typesQuery = `WITH RECURSIVE described AS NOT MATERIALIZED (
		SELECT t.oid, typrelid, CASE WHEN typelem <> 0 AND typtype = 'b' THEN 'a' ELSE typtype::text END AS kind,
			coalesce(nullif(typbasetype, 0), nullif(typelem, 0), (SELECT rngsubtype FROM pg_catalog.pg_range r
				WHERE typtype IN ('r', 'm') AND t.oid IN (rngtypid, (to_jsonb(r) ->> 'rngmultitypid')::oid))) AS element,
			ARRAY(SELECT atttypid FROM pg_catalog.pg_attribute WHERE attrelid = typrelid AND attnum > 0 AND NOT attisdropped ORDER BY attnum) AS attributes
		FROM pg_catalog.pg_type t WHERE t.oid >= 16384
	), used AS (
		SELECT * FROM described WHERE oid = ANY ($1::oid[])
		UNION SELECT d.* FROM used, unnest(used.attributes || used.element) AS inside, described d WHERE d.oid = inside
	)
	SELECT json_build_object('oid', oid::int8, 'kind', kind, 'element', element::int8, 'attributes', attributes::int8[],
		'highest', (SELECT relnatts FROM pg_catalog.pg_class WHERE oid = typrelid),
		'labels', (SELECT json_agg(label ORDER BY oid) FROM (
			SELECT e.oid, enumlabel AS text, xmin::text::int8 AS version,
				count(*) OVER (PARTITION BY xmin::text, cmin::text) > 1 OR age(xmin) < 0 AS settled
			FROM pg_catalog.pg_enum e WHERE enumtypid = used.oid) label))
	FROM used`

// userTypes has types by their OID.
type userTypes map[uint32]userType

// readUserTypes returns the types inside the columns of some relations.
func readUserTypes(ctx context.Context, db *database, relations []relationInfo) (userTypes, error) {
	var oids []string
	for _, r := range relations {
		for _, c := range r.Columns {
			if c.Type >= firstUserOID {
				oids = append(oids, strconv.FormatUint(uint64(c.Type), 10))
			}
		}
	}
	if len(oids) == 0 {
		return nil, nil
	}

	slices.Sort(oids)
	found, err := queryJSON[userType](ctx, db, typesQuery, arrayOf(slices.Compact(oids)))
	types := userTypes{}
	for _, t := range found {
		types[t.OID] = t
	}
	return types, err
}

// inside returns a type and all types inside it, each once. It omits built-in types.
func (types userTypes) inside(oid uint32) []userType {
	var found []userType
	for pending := []uint32{oid}; len(pending) > 0; pending = pending[1:] {
		t, isUserType := types[pending[0]]
		isRepeated := slices.ContainsFunc(found, func(other userType) bool { return other.OID == t.OID })
		if isUserType && !isRepeated {
			found = append(found, t)
			pending = append(pending, t.Element)
			pending = append(pending, t.Attributes...)
		}
	}
	return found
}

// contains reports whether a type is of some kind, or has such a type inside it.
func (types userTypes) contains(oid uint32, kind string) bool {
	return slices.ContainsFunc(types.inside(oid), func(t userType) bool { return t.Kind == kind })
}

// labels returns columnState.Labels for a column of a type.
func (types userTypes) labels(oid uint32) (all []string) {
	for _, t := range types.inside(oid) {
		for _, label := range t.Labels {
			all = append(all, label.String())
		}
	}
	return all
}

// digest returns a digest of the composite types inside a type, and of the versions of the given labels.
// Other labels do not count, so that one can be added. It is "" if the type has neither.
func (types userTypes) digest(oid uint32, labels []string) string {
	var description []byte
	for _, t := range types.inside(oid) {
		if t.Kind == compositeKind {
			description = fmt.Appendln(description, t.OID, t.Highest, t.Attributes)
		}
		for _, label := range t.Labels {
			if slices.Contains(labels, label.String()) {
				description = fmt.Appendln(description, label.OID, label.Version)
			}
		}
	}

	if description == nil {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(description))
}
