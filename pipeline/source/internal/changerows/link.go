package changerows

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// Collation is how a foreign key compares the values of a column. The zero value compares their bytes.
type Collation struct {
	Name string

	// Loose means that some different strings compare as equal. For strings that satisfy
	// features.IsPlain, the rule must be simple: if IgnoresCase is set, they are equal exactly if
	// they differ only in case, and otherwise only if they are identical.
	Loose, IgnoresCase bool
}

// link finds the children of a foreign key, which are the rows that refer to given parent rows. It
// looks in the child table's mirror and among the window's changes. Where it cannot be sure of the
// result, it returns a doubt.
//
// Two kinds of strings serve as map keys. An identity encodes the columns that identify a row. A
// match encodes a row's values of the foreign key, and is the same for a parent and its children.
type link struct {
	ForeignKey
	rows *mirroredRows    // the child table's rows; nil if the job does not follow that table
	find changes.FindFunc // searches the mirror; prepared on first use

	shared     []string // the child's columns that belong to more than one foreign key
	referenced []string // the child's columns that a foreign key refers to

	changed  map[string][]string // the identities of the rows that the window has written, by match
	matchErr error               // set if the match of such a row could not be computed
}

// newLink returns the link for a foreign key. rows is nil if the job does not follow the child
// table. all has every foreign key, including this one.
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

	// A usable link is told of each row that the window writes; see indexChanged.
	if l.check() == nil {
		rows.links = append(rows.links, l)
	}
	return l
}

// check returns a doubt if the key's children can never be found, whatever the rows are.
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

// requireColumns returns a doubt if a needed column is not among the known ones.
func requireColumns(known, needed []string) error {
	for _, name := range needed {
		if indexOf(known, name) < 0 {
			return doubt("the key column " + name + " is not mirrored unchanged, or has a type that cannot be searched")
		}
	}
	return nil
}

// checkUpdate returns a doubt if an action that changes the given columns of the child cannot be
// repeated. clears is true if the action sets them to NULL. If other foreign keys use the columns,
// the result may depend on the order in which the server applies its keys.
func (l *link) checkUpdate(columns []string, clears bool) error {
	for _, name := range columns {
		clearsReferenced := clears && indexOf(l.referenced, name) >= 0
		if indexOf(l.shared, name) >= 0 || clearsReferenced {
			return doubt("another foreign key uses the column " + name)
		}
	}
	return l.rows.checkUpdate()
}

// match encodes a row's values of the foreign key, such that values which the key treats as equal
// give the same string. columns is l.Columns for a child, and l.Referenced for a parent. It also
// returns the values in the form in which the mirror is searched. Both results are empty if any
// value is NULL, since NULL matches nothing.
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

// indexChanged records a row that the window has inserted or updated, so that children can find it
// by its match. An error is saved for children to return.
func (l *link) indexChanged(identity string, row Values) {
	match, _, err := l.match(row, l.Columns)
	if err != nil {
		l.matchErr = err
	}
	if match != "" {
		l.changed[match] = append(l.changed[match], identity)
	}
}

// children returns the rows that refer to any of the parents at the current point in the log.
// parents must not be empty. The caller must change or delete all returned rows, because they are
// removed from l.changed.
func (l *link) children(ctx context.Context, parents []Values) ([]Values, error) {
	if err := l.check(); err != nil {
		return nil, err
	}
	if err := requireColumns(parents[0].Columns, l.Referenced); err != nil {
		return nil, err
	}

	// Bring l.changed up to date with the window's changes so far.
	if err := l.rows.catchUp(); err != nil {
		return nil, err
	}
	if l.matchErr != nil {
		return nil, l.matchErr
	}

	// Collect the parents' distinct keys, and the children that the window has written.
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

	// The remaining children are in the mirror.
	err := l.search(ctx, keys, found.addMirrored)
	return found.rows, err
}

// search calls visit for the mirror's rows that may have one of the keys, each of which has a value
// per column of the foreign key. It may visit other rows too, so visit must check them.
func (l *link) search(ctx context.Context, keys [][][]byte, visit func([][]byte) error) (err error) {
	if l.rows.truncated || len(keys) == 0 {
		return nil
	}

	if l.find == nil {
		l.find, err = l.rows.searchBy(ctx, l.Columns, true)
		if err != nil {
			return err
		}
	}
	return findKeys(ctx, l.find, keys, visit)
}

// findKeys runs a search for one or more keys, each of which has a value per searched column.
func findKeys(ctx context.Context, find changes.FindFunc, keys [][][]byte, visit func([][]byte) error) error {
	columns := len(keys[0])
	keysPerQuery := 512
	if columns > 1 { // a server tries all combinations of the columns' values
		keysPerQuery = 16
	}
	for some := range slices.Chunk(keys, keysPerQuery) {
		// find takes a list of values for each column.
		values := make([][][]byte, columns)
		for _, key := range some {
			for i, value := range key {
				values[i] = append(values[i], value)
			}
		}
		if err := find(ctx, values, visit); err != nil {
			return err
		}
	}
	return nil
}

// childSet collects the result of link.children.
type childSet struct {
	link   *link
	wanted map[string]bool // the matches of the parents
	seen   map[string]bool // the identities of the rows collected so far
	rows   []Values
}

// add collects a row if it refers to one of the parents and has not been collected yet.
func (s *childSet) add(identity string, row Values) error {
	match, _, err := s.link.match(row, s.link.Columns)
	if err == nil && s.wanted[match] && !s.seen[identity] {
		s.seen[identity] = true
		s.rows = append(s.rows, row)
	}
	return err
}

// addChanged collects the rows that the window has written with the given match, and removes the
// match from the link's index. It uses each row's latest version, since the row may have been
// changed or deleted since.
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

// addMirrored collects a row found in the mirror, unless the window has changed that row, which
// makes the mirror's version outdated.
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
