package parquet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/parquet-go/parquet-go"
	pqformat "github.com/parquet-go/parquet-go/format"
	"pgregory.net/rapid"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

// joined copies files into one, in pieces of so many bytes. It gives nil if that cannot be.
func joined(f *Format, piece int64, files ...[]byte) ([]byte, error) {
	meta := [][2]string{{"clinkctl.run", "this"}}
	var head []byte
	var all []format.CopiedGroups
	var tables []format.TableFile
	for _, file := range files {
		table, err := f.OpenTable(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			return nil, err
		}
		groups, err := table.(format.Copyable).Copy()
		if groups == nil || err != nil {
			return nil, err
		}
		if all, tables = append(all, groups), append(tables, table); head == nil {
			head = groups.Head()
		} else if joined, ok := f.Join(head, groups.Head()); ok {
			head = joined
		} else {
			return nil, nil
		}
	}
	var out bytes.Buffer
	e, err := f.NewEncoder(&out, format.Target{Schema: &columnar.Schema{}, Head: head, Meta: meta})
	if err != nil {
		return nil, err
	}
	rows := int64(0)
	for i, groups := range all {
		for g, group := range tables[i].Groups() {
			if group.Rows == 0 {
				continue
			}
			rows += group.Rows
			if err := copyGroup(e, groups, g, piece); err != nil {
				return nil, err
			}
		}
	}
	if err := e.Close(); err != nil {
		return nil, err
	}
	if err := f.Check(bytes.NewReader(out.Bytes()), int64(out.Len()), rows, &columnar.Schema{}); err != nil {
		return nil, fmt.Errorf("the copy is refused: %v", err)
	}
	return out.Bytes(), nil
}

func copyGroup(e format.Encoder, groups format.CopiedGroups, n int, piece int64) error {
	r, size, err := groups.Open(n)
	if err != nil {
		return err
	}
	for size > 0 {
		b := columnar.Batch{Data: make([]byte, min(piece, size))}
		if _, err := io.ReadFull(r, b.Data); err != nil {
			return err
		}
		if err := format.Encode(e, &b); err != nil {
			return err
		}
		size -= int64(len(b.Data))
	}
	if n, err := r.Read(make([]byte, 1)); n > 0 || err != io.EOF {
		return fmt.Errorf("a group has %d bytes more than it says: %v", n, err)
	}
	return nil
}

// allRows are the rows of a file.
func allRows(t fataler, file []byte) (rows []string, err error) {
	table := tableOf(t, nil, file)
	schema := columnar.Schema{}
	for _, c := range table.Columns() {
		if c.Type.Kind != 0 {
			schema.Columns = append(schema.Columns, c)
		}
	}
	rows, _, err = rowsOf(table, &schema, 0, total(table), 1000, true)
	return rows, err
}

// rowsOfLibrary are the rows as the library reads them: none of files that it cannot read.
func rowsOfLibrary(file []byte) (rows []string) {
	err := guard(func() error {
		f, err := parquet.OpenFile(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			return err
		}
		for _, g := range f.RowGroups() {
			reader := g.Rows()
			var buffer [64]parquet.Row
			for err = nil; err == nil; {
				var n int
				n, err = reader.ReadRows(buffer[:])
				for _, row := range buffer[:n] {
					rows = append(rows, fmt.Sprintf("%+v", row))
				}
			}
			if err := reader.Close(); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return rows
}

// foreignFiles have columns of types that are not written: milliseconds, nanoseconds, maps, INT96, FLOAT16.
var foreignFiles = regexp.MustCompile(`/(duckdb-kinds|polars-kinds|times-[mn]s|int96|map|others|alltypes|(non)?nullable\.impala|null_list)\b`)

// TestCopiesFilesOfOthers: a file that is copied twice into one has its rows twice, to every reader.
func TestCopiesFilesOfOthers(t *testing.T) { checkCopies(t, othersNames(t)) }

func checkCopies(t *testing.T, names []string) {
	copied := 0
	for _, name := range names {
		file, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		twice, err := joined(newFormat(t, nil), 1000, file, file)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if foreign := foreignFiles.MatchString(name); foreign || twice == nil {
			if foreign != (twice == nil) && strings.HasPrefix(name, "testdata") {
				t.Errorf("%s: copied %t", name, twice != nil)
			}
			continue
		}
		copied++
		rows, err := allRows(t, file)
		if err != nil {
			t.Fatal(name, err)
		}
		if got, err := allRows(t, twice); err != nil || !slices.Equal(got, append(rows, rows...)) {
			t.Errorf("%s: %v %s", name, err, cmp.Diff(rows, got))
		}
		rows = rowsOfLibrary(file)
		if got := rowsOfLibrary(twice); !slices.Equal(got, append(rows, rows...)) {
			t.Errorf("%s, by the library: %s", name, cmp.Diff(rows, got))
		}
	}
	t.Logf("%d files", copied)
}

// inGroups makes a file of a row group for each batch.
func inGroups(t fataler, f *Format, schema *columnar.Schema, batches ...*columnar.Batch) []byte {
	file, err := formattest.Encode(f, format.Target{Schema: schema}, batches...)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// TestCopiesItsOwn: any schema and rows, in pieces of any size.
func TestCopiesItsOwn(t *testing.T) {
	options := allOptions()
	rapid.Check(t, func(t *rapid.T) {
		schema := drawSchema(t)
		f := newFormat(t, options[rapid.IntRange(0, len(options)-1).Draw(t, "options")])
		var files [][]byte
		var want []any
		for range rapid.IntRange(1, 3).Draw(t, "files") {
			var batches []*columnar.Batch
			for range rapid.IntRange(0, 3).Draw(t, "groups") {
				batches = append(batches, drawBatch(t, schema))
			}
			files = append(files, inGroups(t, f, schema, batches...))
			want = append(want, viewBatch(schema, batches...)...)
		}
		out, err := joined(f, int64(rapid.IntRange(1, 5000).Draw(t, "piece")), files...)
		if err != nil || out == nil {
			t.Fatal(len(out), err)
		}
		if got := viewFile(t, schema, out); !cmp.Equal(got, append([]any{}, want...)) {
			t.Fatal(cmp.Diff(want, got))
		}
		if len(want) > 0 {
			checkStatistics(t, schema, out)
		}
		again, err := joined(f, 1<<20, out)
		if err != nil || !bytes.Equal(again, out) {
			t.Fatalf("a copy of the copy is another file: %v", err)
		}
	})
}

// copyAny copies a file that may be damaged. What comes of it has the rows that the file has, and what is wrong is a data error.
func copyAny(t fataler, file []byte) {
	f := newFormat(t, nil)
	out, err := joined(f, 777, file)
	if _, ok := errors.AsType[*format.DataError](err); err != nil && (!ok || strings.Contains(err.Error(), "runtime error")) {
		t.Fatal(err)
	}
	if out == nil || total(tableOf(t, nil, file)) > 10_000 {
		return
	}
	want, err := allRows(t, file)
	if err != nil {
		return // a page is damaged, and is so in the copy
	}
	if got, err := allRows(t, out); err != nil || !slices.Equal(got, want) {
		t.Fatal(err, cmp.Diff(want, got))
	}
}

// TestCopiesOfDamage: files in which bytes are other ones, of the footer above all.
func TestCopiesOfDamage(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for _, file := range othersFiles(t, othersNames(t), 8<<10) {
		for i := range 40 {
			bad := bytes.Clone(file)
			from := 0
			if i%4 > 0 {
				from = len(file) * 2 / 3
			}
			for range 1 + random.IntN(3) {
				bad[from+random.IntN(len(bad)-from)] ^= 1 << random.IntN(8)
			}
			copyAny(t, bad)
		}
	}
}

func FuzzCopy(f *testing.F) {
	for _, file := range othersFiles(f, othersNames(f), 4<<10) {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file []byte) { copyAny(t, file) })
}

// TestNotCopied: footers that lie, and what copies would not be right of.
func TestNotCopied(t *testing.T) {
	schema := manySchema()
	f := newFormat(t, nil)
	file := inGroups(t, f, schema, many(schema, 0, 50), many(schema, 50, 50))
	first := func(m *pqformat.FileMetaData) *pqformat.ColumnChunk { return &m.RowGroups[0].Columns[0] }
	for name, change := range map[string]func(m *pqformat.FileMetaData){
		"beyond the end":        func(m *pqformat.FileMetaData) { first(m).MetaData.TotalCompressedSize = 1 << 40 },
		"a length that wraps":   func(m *pqformat.FileMetaData) { first(m).MetaData.TotalCompressedSize = 1<<63 - 1 },
		"a length below 0":      func(m *pqformat.FileMetaData) { first(m).MetaData.TotalCompressedSize = -5 },
		"before the beginning":  func(m *pqformat.FileMetaData) { first(m).MetaData.DataPageOffset = -7 },
		"the same bytes":        func(m *pqformat.FileMetaData) { m.RowGroups[1].Columns[0] = m.RowGroups[0].Columns[0] },
		"values that are rows":  func(m *pqformat.FileMetaData) { first(m).MetaData.NumValues++ },
		"in another file":       func(m *pqformat.FileMetaData) { first(m).FilePath = "other.parquet" },
		"an index in the pages": func(m *pqformat.FileMetaData) { first(m).OffsetIndexOffset = 10 },
		"an old parquet-mr":     func(m *pqformat.FileMetaData) { m.CreatedBy = "parquet-mr version 1.8.1 (build x)" },
		"an old parquet-cpp":    func(m *pqformat.FileMetaData) { m.CreatedBy = "parquet-cpp version 1.5.1-SNAPSHOT" },
		"nobody":                func(m *pqformat.FileMetaData) { m.CreatedBy = "" },
	} {
		m, _, err := readFooter(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			t.Fatal(err)
		}
		change(m)
		if out, err := joined(f, 1000, withFooter(t, file, m)); out != nil || err != nil {
			t.Errorf("%s: %d bytes, %v", name, len(out), err)
		}
	}
}

// TestCopiesLookAtPages: a page whose bytes are other ones is told, with its column, where writers give pages checksums; and a header that
// leads to no other page.
func TestCopiesLookAtPages(t *testing.T) {
	const header = 80 // more than one has here
	schema := manySchema()
	f := newFormat(t, nil)
	file := encode(t, f, schema, many(schema, 0, 5000))
	told := 0
	for _, index := range open(t, file).OffsetIndexes() {
		for _, page := range index.PageLocations {
			for at := page.Offset + header; at < page.Offset+int64(page.CompressedPageSize); at += 13 {
				bad := bytes.Clone(file)
				bad[at] ^= 0x10
				_, err := joined(f, 100, bad)
				if e, ok := errors.AsType[*format.DataError](err); !ok || e.Column == "" || !strings.Contains(err.Error(), "checksum") {
					t.Fatalf("byte %d: %v", at, err)
				}
				told++
			}
		}
	}
	if told < 100 {
		t.Fatalf("%d bytes", told)
	}
	m, _, err := readFooter(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	for i := range m.RowGroups[0].Columns {
		m.RowGroups[0].Columns[i].MetaData.Codec = pqformat.Uncompressed
	}
	if _, err := joined(f, 100, withFooter(t, file, m)); err == nil || !strings.Contains(err.Error(), "the footer declares no compression") {
		t.Errorf("a codec that is another one: %v", err)
	}
	short := crafted{schema: root(1, el("required", "a", of(pqformat.Int32))), claim: func(m *pqformat.FileMetaData) { m.CreatedBy = "test" },
		groups: []craftedGroup{{rows: 3, chunks: []craftedChunk{{typ: pqformat.Int32, pages: []craftedPage{page1(2, pqformat.Plain, nil, nil, int32s(1, 2))},
			claim: func(c *pqformat.ColumnChunk) { c.MetaData.NumValues, c.MetaData.PathInSchema = 3, []string{"a"} }}}}}}
	if _, err := joined(f, 100, short.file()); err == nil || !strings.Contains(err.Error(), "1 fewer values") {
		t.Errorf("a page that is not there: %v", err)
	}
}

// TestCopiesInAnyOrder: the column chunks of a row group can lie in the file in another order than the columns have.
func TestCopiesInAnyOrder(t *testing.T) {
	column := func(values ...int32) craftedChunk {
		return craftedChunk{typ: pqformat.Int32, pages: []craftedPage{page1(2, pqformat.Plain, nil, nil, int32s(values...)).summed()}}
	}
	c := crafted{schema: root(2, el("required", "a", of(pqformat.Int32)), el("required", "b", of(pqformat.Int32))),
		groups: []craftedGroup{{2, []craftedChunk{column(1, 2), column(3, 4)}}, {2, []craftedChunk{column(5, 6), column(7, 8)}}},
		claim: func(m *pqformat.FileMetaData) {
			m.CreatedBy = "test"
			for _, g := range m.RowGroups {
				a, b := &g.Columns[0].MetaData, &g.Columns[1].MetaData
				a.PathInSchema, b.PathInSchema = []string{"a"}, []string{"b"}
				a.DataPageOffset, b.DataPageOffset = b.DataPageOffset, a.DataPageOffset
				a.TotalCompressedSize, b.TotalCompressedSize = b.TotalCompressedSize, a.TotalCompressedSize
			}
		}}
	out, err := joined(newFormat(t, nil), 7, c.file())
	if err != nil || out == nil {
		t.Fatal(len(out), err)
	}
	rows, err := allRows(t, out)
	if want := []string{`"3" "1"`, `"4" "2"`, `"7" "5"`, `"8" "6"`}; err != nil || !slices.Equal(rows, want) {
		t.Fatal(rows, err)
	}
}

// TestJoin: heads of files that can be in one, and those that cannot.
func TestJoin(t *testing.T) {
	head := func(change func(m *pqformat.FileMetaData)) []byte {
		m := pqformat.FileMetaData{Schema: root(2, el("optional", "a", of(pqformat.Int32)), el("optional", "b", of(pqformat.Int32))),
			KeyValueMetadata: []pqformat.KeyValue{{Key: "one", Value: "1"}, {Key: "two", Value: "2"}}, ColumnOrders: []pqformat.ColumnOrder{{Value: new(pqformat.TypeDefinedOrder)}}}
		change(&m)
		raw, ok := readFields(marshal(&m))
		if !ok {
			t.Fatal("no struct")
		}
		return headOf(raw)
	}
	plain := head(func(*pqformat.FileMetaData) {})
	for name, test := range map[string]struct {
		change, want func(m *pqformat.FileMetaData) // nil: cannot be joined
	}{
		"the same":       {func(*pqformat.FileMetaData) {}, func(*pqformat.FileMetaData) {}},
		"another root":   {func(m *pqformat.FileMetaData) { m.Schema[0].Name = "duckdb_schema" }, func(*pqformat.FileMetaData) {}},
		"another name":   {func(m *pqformat.FileMetaData) { m.Schema[1].Name = "A" }, nil},
		"another type":   {func(m *pqformat.FileMetaData) { m.Schema[1].Type.V = pqformat.Int64 }, nil},
		"required":       {func(m *pqformat.FileMetaData) { m.Schema[1].RepetitionType.V = pqformat.Required }, nil},
		"annotated":      {func(m *pqformat.FileMetaData) { m.Schema[1].LogicalType.Value = new(pqformat.DateType) }, nil},
		"one more":       {func(m *pqformat.FileMetaData) { m.Schema = append(m.Schema, m.Schema[1]) }, nil},
		"numbers":        {func(m *pqformat.FileMetaData) { m.Schema[1].FieldID = 7 }, func(*pqformat.FileMetaData) {}},
		"other metadata": {func(m *pqformat.FileMetaData) { m.KeyValueMetadata[0].Value = "x" }, func(m *pqformat.FileMetaData) { m.KeyValueMetadata = m.KeyValueMetadata[1:] }},
		"Arrow's types": {func(m *pqformat.FileMetaData) {
			m.KeyValueMetadata = append(m.KeyValueMetadata, pqformat.KeyValue{Key: arrowSchema, Value: "x"})
		}, func(*pqformat.FileMetaData) {}},
		"no order": {func(m *pqformat.FileMetaData) { m.ColumnOrders = nil }, func(m *pqformat.FileMetaData) { m.ColumnOrders = nil }},
	} {
		for _, heads := range [][2][]byte{{plain, head(test.change)}, {head(test.change), plain}} {
			got, ok := newFormat(t, nil).Join(heads[0], heads[1])
			if ok != (test.want != nil) {
				t.Errorf("%s: joined: %v", name, ok)
			}
			if ok && name != "another root" && !bytes.Equal(got, head(test.want)) {
				t.Errorf("%s:\n%q\n%q", name, got, head(test.want))
			}
		}
	}
}
