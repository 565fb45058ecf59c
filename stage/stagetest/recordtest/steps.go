package recordtest

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/stage"
)

// RunCopyInSteps checks the laws of a mirror that can be copied in steps: it is a
// stage.Mirror, and upserts the rows of a copy that no truncate precedes. newDatabase must
// return a different database each time.
func RunCopyInSteps(t *testing.T, newDatabase func(*testing.T) Database) {
	runLaws(t, newDatabase, []law{
		{"AScanReturnsKeysAsTheyWereWritten", scanKeyTypes},
		{"AScanPagesThroughACompositeKey", scanCompositeKey},
		{"AScanSurvivesChanges", scanDuringChanges},
		{"AScanRefusesAnotherKey", scanOtherKey},
		{"AVisitCanEndTheScan", scanStops},
		{"AMissingTableIsEmpty", scanMissingTable},
		{"ForeignKeysCountAtBothEnds", constraintsOfForeignKeys},
		{"TheLastRowOfAKeyWins", sliceAfterChanges},
	})
}

// steppedTable is a mirror that a new process opens for each operation.
type steppedTable struct {
	*database
	at   stage.Place
	list string // of all columns
	key  []stage.QueryColumn
}

// steppedTable describes a table with the key columns in a list, and the column v. The first write
// creates it.
func (d *database) steppedTable(name, key string) *steppedTable {
	d.Helper()
	t := &steppedTable{database: d}
	t.list = fmt.Sprintf("%s:string,%s,v:int64,%s:int64,%s:int64", stage.RowKind, key, changecolumn.Position, changecolumn.Sequence)

	var names []any
	for _, c := range d.columns(key) {
		names = append(names, c.Name)
		t.key = append(t.key, stage.QueryColumn{Name: c.Name, Kind: c.Type.Kind})
	}

	root := d.place(name, map[string]any{"changes": true, "primary_key": names})
	at, err := d.Backend.TableSets.Member(root, d.Prefix+"{table}", stage.SourceTable{Name: name})
	d.check(err)
	t.at = at
	return t
}

// write commits one artifact with changes of the form "KIND KEY... V". The kind "copy" is a row of a
// copy.
func (t *steppedTable) write(changes ...string) {
	t.Helper()
	t.load(t.at, t.list, rowsOf(changes)...)
}

// rowsOf adds a position and a sequence number to each such change.
func rowsOf(changes []string) (rows []string) {
	for i, change := range changes {
		if values, isCopy := strings.CutPrefix(change, "copy "); isCopy {
			rows = append(rows, fmt.Sprint("insert ", values, " ", len(changes), " ", changecolumn.Copied))
		} else {
			rows = append(rows, fmt.Sprint(change, " ", i+1, " 1"))
		}
	}
	return rows
}

// copyKeys commits a slice with the given keys.
func (t *steppedTable) copyKeys(keys ...string) {
	t.Helper()
	var rows []string
	for _, key := range keys {
		rows = append(rows, "copy "+key+" 0")
	}
	t.write(rows...)
}

// inspect opens the table without a schema and without creating anything.
func (t *steppedTable) inspect(use func(stage.Mirror)) {
	t.Helper()
	sink, err := features.Open(t.ctx, t.Backend, t.at, false)
	t.check(err)
	defer func() { t.check(sink.Close()) }()

	use(sink.Mirror)
}

// scan returns the keys that one scan visits, as columnar prints them.
func (t *steppedTable) scan(after []byte, limit int) (keys []string, next []byte, err error) {
	t.Helper()
	t.inspect(func(s stage.Mirror) {
		next, err = s.ScanKeys(t.ctx, stage.KeyScan{Key: t.key, After: after, Limit: limit}, func(key [][]byte) error {
			var values []string
			for i, value := range key {
				values = append(values, t.reprint(t.key[i], value))
			}
			keys = append(keys, strings.Join(values, " "))
			return nil
		})
	})

	if len(keys) > limit {
		t.Fatalf("visited %d keys with a limit of %d", len(keys), limit)
	}
	return keys, next, err
}

// reprint parses a scanned value and prints it again, since its spelling depends on the server.
func (t *steppedTable) reprint(c stage.QueryColumn, value []byte) string {
	t.Helper()
	if c.Kind.Spans() {
		return string(value)
	}

	columns := t.columns(t.list)
	written := columns[slices.IndexFunc(columns, func(other columnar.Column) bool { return other.Name == c.Name })].Type
	scanned := written
	if written.Kind == columnar.TimestampTZ {
		scanned.Kind = columnar.Timestamp
	}

	var v columnar.Vector
	t.check(v.Parse(scanned, value))
	text, err := v.Append(nil, written, 0)
	t.check(err)
	return strings.Replace(string(text), " ", "T", 1) // spaces separate the values of a row
}

// expectKeys checks that a series of scans visits exactly the given keys.
func (t *steppedTable) expectKeys(limit int, want ...string) {
	t.Helper()
	var got []string
	var after []byte
	for range len(want) + 1 {
		keys, next, err := t.scan(after, limit)
		t.check(err)
		got = append(got, keys...)
		after = next
		if after == nil {
			break
		}
	}

	slices.Sort(got)
	if after != nil || !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Fatalf("scans of %v visited %q and ended with %q, want %q", t.key, got, after, want)
	}
}

func (t *steppedTable) expectConstraints(want features.Constraints) {
	t.Helper()
	finder, hasConstraints := t.Backend.Tables.(features.ConstraintFinder)
	if !hasConstraints && want == (features.Constraints{}) {
		return
	}

	got, err := finder.Constraints(t.ctx, t.at)
	t.check(err)
	if got != want {
		t.Fatalf("the constraints are %+v, want %+v", got, want)
	}
}

// keysByType has some keys of each type. Neighbours are too close for a float to tell apart.
var keysByType = []struct{ kind, keys string }{
	{"int16", "-1 9 10"},
	{"int64", "9223372036854775805 9223372036854775806 9223372036854775807"},
	{"uint64", "1 18446744073709551614 18446744073709551615"},
	{"decimal(30,2)", "-0.50 1234567890123456789012.01 1234567890123456789012.02"},
	{"bool", "false true"},
	{"string", `a A á '\ 😀`},
	{"binary", "\x00 \x00\x00 \xfe' \xff"},
	{"uuid", "00000000-0000-1000-8000-00000000000f f0000000-0000-1000-8000-000000000000"},
	{"date", "1969-12-31 2024-02-29"},
	{"time", "09:00:00.000001 09:00:00.000002"},
	{"timestamp", "2024-03-31T02:30:00.000001 2024-03-31T02:30:00.000002"},
	{"timestamptz", "2024-10-27T00:30:00.000001Z 2024-10-27T00:30:00.000002Z"},
}

// With a limit of 1, every key is a bookmark.
func scanKeyTypes(d *database) {
	for i, c := range keysByType {
		t := d.steppedTable(fmt.Sprint("t", i), "id:"+c.kind)
		t.copyKeys(strings.Fields(c.keys)...)
		t.expectKeys(1, strings.Fields(c.keys)...)
	}
}

func scanCompositeKey(d *database) {
	t := d.steppedTable("t", "a:int32,b:string,c:int64")
	t.copyKeys("1 x 9", "1 x 10", "1 y 1", "2 a 0", "10 a 0")
	for _, limit := range []int{1, 2, 5, 2_000_000} {
		t.expectKeys(limit, "1 x 9", "1 x 10", "1 y 1", "2 a 0", "10 a 0")
	}

	// The source may list the columns in another order, and have widened one.
	t.key[0].Kind = columnar.Int64
	slices.Reverse(t.key)
	t.expectKeys(2, "9 x 1", "10 x 1", "1 y 1", "0 a 2", "0 a 10")
}

// As in a sweep, each step deletes the keys that it has visited, including the bookmark's.
func scanDuringChanges(d *database) {
	t := d.steppedTable("t", "id:int64")
	unvisited := strings.Fields("1 2 3 4 5 6 7")
	t.copyKeys(unvisited...)
	t.write("insert 8 0", "insert 9 0")
	t.write("delete 8 -", "delete 9 -", "insert 4 1")
	t.expectKeys(3, unvisited...)

	var after []byte
	for len(unvisited) > 0 {
		keys, next, err := t.scan(after, 2)
		t.check(err)
		after = next
		unvisited = slices.DeleteFunc(unvisited, func(key string) bool { return slices.Contains(keys, key) })
		if len(keys) == 0 || next == nil && len(unvisited) > 0 {
			t.Fatalf("the scans missed %q", unvisited)
		}

		var changes []string
		for _, key := range keys {
			changes = append(changes, "delete "+key+" -")
		}
		if len(unvisited) > 0 {
			changes = append(changes, "insert "+unvisited[0]+" 2")
		}
		t.write(changes...)
	}
	t.expectKeys(1)
}

func scanOtherKey(d *database) {
	t := d.steppedTable("t", "id:int64,n:int64")
	t.copyKeys("1 1")

	n := t.key[1]
	v := stage.QueryColumn{Name: "v", Kind: columnar.Int64}
	for _, key := range [][]stage.QueryColumn{
		{idColumn},
		{idColumn, v},
		{idColumn, n, v},
		{idColumn, {Name: "absent", Kind: columnar.Int64}},
		{idColumn, {Name: "n", Kind: columnar.String}},
	} {
		t.key = key
		_, _, err := t.scan(nil, 1)
		t.wantError(err, stage.ErrUnsearchable)
	}
}

func scanStops(d *database) {
	t := d.steppedTable("t", "id:int64")
	t.copyKeys("1", "2")

	stop := errors.New("stop")
	t.inspect(func(s stage.Mirror) {
		_, err := s.ScanKeys(t.ctx, stage.KeyScan{Key: t.key, Limit: 5}, func([][]byte) error { return stop })
		t.wantError(err, stop)
	})
}

// The sink has been set up, by a run that ended before it created the table.
func scanMissingTable(d *database) {
	t := d.steppedTable("t", "id:int64")
	sink, err := features.Open(d.ctx, d.Backend, t.at, true)
	if errors.Is(err, fs.ErrNotExist) { // this kind of sink cannot be open without its table
		return
	}
	d.check(err)
	d.check(sink.Close())

	t.expectConstraints(features.Constraints{})
	t.expectKeys(1)
}

func constraintsOfForeignKeys(d *database) {
	var tables []*steppedTable
	for _, name := range []string{"parents", "children", "others"} {
		t := d.steppedTable(name, "id:int64")
		t.copyKeys("0")
		tables = append(tables, t)
	}

	if d.AddForeignKey != nil {
		d.AddForeignKey("children", "v", "parents")
		tables[0].expectConstraints(features.Constraints{ForeignKey: true})
		tables[1].expectConstraints(features.Constraints{ForeignKey: true})
	}
	tables[2].expectConstraints(features.Constraints{})
}

// A step's artifact has changes and then a slice. Either can have keys that the table has or lacks.
func sliceAfterChanges(d *database) {
	t := d.steppedTable("t", "id:int64")
	t.write("delete 1 -", "insert 2 1", "insert 2 2", "insert 3 1", "copy 1 0", "copy 3 0")
	d.expectRows("t", "id v", "1 0", "2 2", "3 0")

	t.copyKeys("2", "3", "4", "5", "6", "7")
	d.expectRows("t", "id v", "1 0", "2 0", "3 0", "4 0", "5 0", "6 0", "7 0")

	t.write("delete 1 -", "delete 99 -", "insert 2 1", "delete 3 -", "insert 3 1", "delete 4 -", "insert 5 1", "insert 8 1",
		"copy 4 2", "copy 5 0", "copy 6 -", "copy 8 2", "copy 9 2")
	d.expectRows("t", "id v", "2 1", "3 1", "4 2", "5 0", "6 -", "7 0", "8 2", "9 2")

	// A row that was read by its key can be in the slice too.
	t.write("copy 1 3", "copy 2 3", "copy 1 4", "copy 2 1")
	d.expectRows("t", "id v", "1 4", "2 1", "3 1", "4 2", "5 0", "6 -", "7 0", "8 2", "9 2")
}
