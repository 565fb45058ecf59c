package changerows

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Collation is how a foreign key compares the values of a column. The zero value compares their bytes.
type Collation struct {
	Name string
	// Loose means that some different strings are equal. Among those that are features.IsPlain, that must be
	// exactly the ones that differ in case if IgnoresCase is set, and otherwise none.
	Loose, IgnoresCase bool
}

// link finds the children of a foreign key.
type link struct {
	ForeignKey
	rows *mirroredRows // the child's; nil unless that is followed
	find changes.FindFunc

	shared     []string // the child's columns that another key has too
	referenced []string // the child's columns that a key refers to

	changed  map[string][]string // the identities of the rows to which the window has given a value, by match
	matchErr error               // why the match of one of those rows is not known
}

func newLink(key ForeignKey, rows *mirroredRows, all []ForeignKey) *link {
	l := &link{ForeignKey: key, rows: rows, changed: map[string][]string{}}
	var used []string
	for _, other := range all {
		if other.Child == key.Child {
			for _, name := range other.Columns {
				if indexOf(used, name) >= 0 {
					l.shared = append(l.shared, name)
				}
			}
			used = append(used, other.Columns...)
		}
		if other.Parent == key.Child {
			l.referenced = append(l.referenced, other.Referenced...)
		}
	}
	if l.check() == nil {
		rows.links = append(rows.links, l)
	}
	return l
}

// check returns why the children cannot be found, as far as that does not depend on any row.
func (l *link) check() error {
	switch {
	case l.rows == nil:
		return doubt("its rows are not mirrored")
	case l.rows.problem != nil:
		return l.rows.problem
	case l.Doubt != "":
		return doubt(l.Doubt)
	}
	return requireColumns(l.rows.columns, l.Columns)
}

func requireColumns(known, needed []string) error {
	for _, name := range needed {
		if indexOf(known, name) < 0 {
			return doubt("the key column " + name + " is not mirrored unchanged, or has a type that cannot be searched")
		}
	}
	return nil
}

// checkUpdate returns why an action that changes some columns cannot be repeated. If other keys use them, the
// result may depend on the order in which the server applies its keys.
func (l *link) checkUpdate(columns []string, clears bool) error {
	for _, name := range columns {
		clearsReferenced := clears && indexOf(l.referenced, name) >= 0
		if indexOf(l.shared, name) >= 0 || clearsReferenced {
			return doubt("another foreign key uses the column " + name)
		}
	}
	return l.rows.checkUpdate()
}

// match returns a text that is equal for the rows that the key takes for equal in some columns, and the
// values to search for. Both are empty if one is NULL.
func (l *link) match(row Values, columns []string) (_ string, values [][]byte, _ error) {
	if slices.ContainsFunc(columns, func(name string) bool { return row.text(name) == nil }) {
		return "", nil, nil
	}
	var match []byte
	for i, name := range columns {
		at := indexOf(l.rows.columns, l.Columns[i])
		value, err := l.rows.canonical(at, row.text(name))
		if err != nil {
			return "", nil, err
		}
		collation := l.rows.collations[at]
		if collation.Loose && !features.IsPlain(string(value)) {
			return "", nil, doubt("the column " + l.Columns[i] + " has values outside ASCII or with a trailing space, which only the source can compare")
		}
		values = append(values, value)
		if collation.IgnoresCase {
			value = []byte(strings.ToLower(string(value)))
		}
		match = sqldb.AppendCell(match, value)
	}
	return string(match), values, nil
}

// indexChanged takes a row that the window has written.
func (l *link) indexChanged(identity string, row Values) {
	match, _, err := l.match(row, l.Columns)
	if err != nil {
		l.matchErr = err
	}
	if match != "" {
		l.changed[match] = append(l.changed[match], identity)
	}
}

// children returns the rows that now refer to some others. The caller must change or delete all of them.
func (l *link) children(ctx context.Context, parents []Values) ([]Values, error) {
	if err := l.check(); err != nil {
		return nil, err
	}
	if err := requireColumns(parents[0].Columns, l.Referenced); err != nil {
		return nil, err
	}
	if err := l.rows.catchUp(); err != nil {
		return nil, err
	}
	if l.matchErr != nil {
		return nil, l.matchErr
	}
	found := &childSet{link: l, wanted: map[string]bool{}, seen: map[string]bool{}}
	var keys [][][]byte
	for _, parent := range parents {
		match, key, err := l.match(parent, l.Referenced)
		if err != nil {
			return nil, err
		}
		if match == "" || found.wanted[match] {
			continue
		}
		found.wanted[match] = true
		keys = append(keys, key)
		if err := found.addChanged(match); err != nil {
			return nil, err
		}
	}
	err := l.search(ctx, keys, found.addMirrored)
	return found.rows, err
}

// search visits the mirror's rows that may have one of some keys.
func (l *link) search(ctx context.Context, keys [][][]byte, visit func([][]byte) error) (err error) {
	if l.rows.truncated || len(keys) == 0 {
		return nil
	}
	if l.find == nil {
		l.find, err = l.rows.searchBy(ctx, l.Columns)
		if err != nil {
			return err
		}
	}
	keysPerQuery := 512
	if len(l.Columns) > 1 { // a server tries all combinations of the columns' values
		keysPerQuery = 16
	}
	for some := range slices.Chunk(keys, keysPerQuery) {
		values := make([][][]byte, len(l.Columns))
		for _, key := range some {
			for i, value := range key {
				values[i] = append(values[i], value)
			}
		}
		if err := l.find(ctx, values, visit); err != nil {
			return err
		}
	}
	return nil
}

// childSet collects the result of link.children.
type childSet struct {
	link   *link
	wanted map[string]bool // by match
	seen   map[string]bool // by identity
	rows   []Values
}

func (s *childSet) add(identity string, row Values) error {
	match, _, err := s.link.match(row, s.link.Columns)
	if err == nil && s.wanted[match] && !s.seen[identity] {
		s.seen[identity] = true
		s.rows = append(s.rows, row)
	}
	return err
}

// addChanged adds the rows that have a value from the window.
func (s *childSet) addChanged(match string) error {
	l := s.link
	for _, identity := range l.changed[match] {
		if texts := l.rows.changed[identity]; texts != nil {
			if err := s.add(identity, Values{l.rows.columns, texts}); err != nil {
				return err
			}
		}
	}
	delete(l.changed, match)
	return nil
}

// addMirrored adds a row of the mirror, unless the window has changed it.
func (s *childSet) addMirrored(texts [][]byte) error {
	identity, row, err := s.link.rows.keep(texts)
	if err != nil {
		return err
	}
	if _, isChanged := s.link.rows.changed[identity]; isChanged {
		return nil
	}
	return s.add(identity, row)
}
