package files_test

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	pq "github.com/parquet-go/parquet-go"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

type groupedRow struct {
	ID    int64   `parquet:"id"`
	Maybe *int32  `parquet:"maybe"`
	Day   int32   `parquet:"day,date"`
	Price int64   `parquet:"price,decimal(2:12)"`
	Name  string  `parquet:"name"`
	Score float64 `parquet:"score"`
}

// groupedFile has the IDs 0 to 99 in ten row groups. change applies to ID 5.
func groupedFile(t *testing.T, change func(*groupedRow), options ...pq.WriterOption) string {
	var rows []groupedRow
	for i := range int32(100) {
		rows = append(rows, groupedRow{int64(i), nil, i / 10, 150 * int64(i-50), fmt.Sprintf("n%02d", i), float64(i)})
		if i%3 > 0 && i < 90 {
			rows[i].Maybe = new(i/4 - 5)
		}
	}
	change(&rows[5])
	var out bytes.Buffer
	if err := pq.Write(&out, rows, append(options, pq.MaxRowsPerRowGroup(10))...); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

type filteredRead struct {
	rows              []string
	filtered, skipped int
	nulls             int // before the filter
	failure           string
}

// readFiltered reads a file, as a new run or as one whose journal does not allow skipping, and checks
// that each block's digest can be reproduced.
func readFiltered(t *testing.T, data, where string, skips bool, declared ...runstate.Column) (got filteredRead) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", where, err)
		}
	}
	columns := []runstate.Column{{Name: "id", Type: "int64"}, {Name: "maybe", Type: "int32"}, {Name: "day", Type: "date"},
		{Name: "price", Type: "decimal(12,2)"}, {Name: "name", Type: "string"}, {Name: "score", Type: "float64"}}
	copy(columns[1:], declared)
	p := newPlan("parquet", 1, 0, columns...)
	p.Where, p.Vars = where, map[string]string{"key": "1970-01-04"}
	store := file.NewStore(disk(t, map[string]string{"1": data}))
	sources := files.Sources{Stores: in(store), Formats: formats}
	src, found, err := sources.Find(t.Context(), p)
	must(err)
	splits, err := src.Split(t.Context())
	must(err)
	own := found.Own
	if !skips {
		own = bytes.ReplaceAll(own, []byte(`,"skips_groups":true,"skips_values":true`), nil)
	}
	src, err = sources.Reopen(t.Context(), p, own, splits, nil)
	must(err)
	reader, err := src.Open(t.Context(), runstate.Range{To: 100})
	must(err)
	defer reader.Close()
	var decoder task.Decoder
	must(decoder.Use(&p, reader))
	var kept []runstate.Range
	for from, blocks := int64(0), 1; from < 100; blocks++ {
		var batch columnar.Batch
		block, err := reader.Next(t.Context(), format.Limit{Rows: 7}, nil)
		if err == nil {
			_, err = decoder.Decode(t.Context(), block, &batch)
		}
		if err != nil {
			return filteredRead{failure: err.Error()}
		}
		got.rows = append(got.rows, rowsAsJSON(t, p, &batch)...)
		got.nulls += countNulls(t, reader, block)
		got.filtered += decoder.Filtered
		got.skipped += int(block.Step().Filtered)
		if blocks%5 == 0 {
			kept = append(kept, runstate.Range{From: from, To: block.Step().To, Digest: reader.Digest()})
			from = block.Step().To
		}
	}
	sources.Stores = in(odd{Store: store, change: func(o *stage.Object) { o.Device += 7 }})
	_, err = sources.Reopen(t.Context(), p, found.Own, splits, kept)
	must(err)
	return got
}

func rowsAsJSON(t *testing.T, p plan.Plan, b *columnar.Batch) (rows []string) {
	schema, err := p.Schema()
	cursor := columnar.NewCursor(&columnar.Vector{Valid: slices.Repeat([]byte{1}, b.Rows), Kids: b.Columns}, columnar.Type{Kind: columnar.Struct, Fields: schema.Columns})
	encoder := jsontext.Encoder{NonFinite: format.NonFiniteString}
	for i := 0; i < b.Rows && err == nil; i++ {
		var row []byte
		row, err = encoder.Append(nil, b, cursor)
		rows = append(rows, string(row))
	}
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

func countNulls(t *testing.T, reader source.Reader, block source.Block) (nulls int) {
	var b columnar.Batch
	decoder, err := reader.NewDecoder()
	if err == nil {
		_, err = decoder.Decode(t.Context(), block, &b)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range b.Columns {
		nulls += v.Nulls
	}
	return nulls
}

func skippingChangesNothing(t *testing.T, data, where string, declared ...runstate.Column) filteredRead {
	t.Helper()
	got, want := readFiltered(t, data, where, true, declared...), readFiltered(t, data, where, false, declared...)
	if !slices.Equal(got.rows, want.rows) || got.filtered != want.filtered || got.failure != want.failure || want.skipped > 0 {
		t.Fatalf("%s: got %+v, want %+v", where, got, want)
	}
	return got
}

func TestExcludedRowGroupsAreSkipped(t *testing.T) {
	data := groupedFile(t, func(r *groupedRow) { r.Score = math.NaN() })
	for where, want := range map[string]int{
		"id BETWEEN 19 AND 30": 70, "89 < id": 90, "id IN (3, 97)": 80, "NOT (id < 50 OR id > 59)": 90, "day = '{key}'": 90,
		"day <> DATE '1970-01-01'": 10, "price < -60": 90, "name >= 'n75'": 70, "maybe > 100": 90,
		"id < 10 AND score > 0.1 AND name LIKE 'n%' AND maybe IS NOT NULL": 90,
		"score > 1000": 0, "id < 10 OR maybe IS NULL": 0, "id + 1 < 10": 0,
	} {
		if got := skippingChangesNothing(t, data, where); got.skipped != want || got.failure != "" {
			t.Errorf("%s: got %+v, want %d skipped rows", where, got, want)
		}
	}
	old := groupedFile(t, func(*groupedRow) {}, pq.CreatedBy("parquet-mr", "1.7.0", "x"))
	if got := skippingChangesNothing(t, old, "id > 50"); got.skipped > 0 {
		t.Error("trusted the statistics of an old writer")
	}
}

func TestValuesOfDroppedRowsAreSkipped(t *testing.T) {
	const where, dropped, nullsOfMaybe = "id % 5 = 2", 80, 8 // in the other rows
	for name, c := range map[string]struct {
		options []pq.WriterOption
		columns int // whose values are skipped
	}{
		"unchecked text": {[]pq.WriterOption{pq.DefaultEncoding(&pq.Plain)}, 4},
		"checked text":   {[]pq.WriterOption{pq.DefaultEncoding(&pq.Plain), pq.CreatedBy("DuckDB", "1", "x")}, 5},
		"dictionaries":   {[]pq.WriterOption{pq.DefaultEncoding(&pq.RLEDictionary)}, 5},
		"small pages":    {[]pq.WriterOption{pq.DefaultEncoding(&pq.Plain), pq.PageBufferSize(1)}, 4},
	} {
		got := skippingChangesNothing(t, groupedFile(t, func(*groupedRow) {}, c.options...), where)
		if want := c.columns*dropped + nullsOfMaybe; got.nulls != want || len(got.rows) != 100-dropped {
			t.Errorf("%s: %d NULLs and %d rows, want %d and %d", name, got.nulls, len(got.rows), want, 100-dropped)
		}
	}
}

func TestSkippingValuesHidesNoBadRow(t *testing.T) {
	for want, change := range map[string]func(*groupedRow){
		"UTF-8":     func(r *groupedRow) { r.Name += "\xff" },
		"years":     func(r *groupedRow) { r.Day = math.MaxInt32 },
		"12 digits": func(r *groupedRow) { r.Price = 1e13 },
	} {
		for _, encoding := range []pq.WriterOption{pq.DefaultEncoding(&pq.Plain), pq.DefaultEncoding(&pq.RLEDictionary)} {
			if got := skippingChangesNothing(t, groupedFile(t, change, encoding), "id % 2 = 0"); !strings.Contains(got.failure, want) {
				t.Errorf("got %+v, want an error with %q", got, want)
			}
		}
	}
}

func TestSkippingHidesNoBadRow(t *testing.T) {
	clean := groupedFile(t, func(*groupedRow) {})
	for want, got := range map[string]filteredRead{
		"UTF-8":     skippingChangesNothing(t, groupedFile(t, func(r *groupedRow) { r.Name += "\xff" }), "id > 500"),
		"years":     skippingChangesNothing(t, groupedFile(t, func(r *groupedRow) { r.Day = math.MaxInt32 }), "id > 500"),
		"12 digits": skippingChangesNothing(t, groupedFile(t, func(r *groupedRow) { r.Price = 1e13 }), "id > 500"),
		"required":  skippingChangesNothing(t, clean, "id > 500", runstate.Column{Name: "maybe", Type: "int32", Required: true}),
		"uint8":     skippingChangesNothing(t, clean, "id > 500", runstate.Column{Name: "maybe", Type: "uint8", Cast: "exact"}),
		"n00":       skippingChangesNothing(t, clean, "CAST(name AS INT) > 0 AND id > 500"),
	} {
		if !strings.Contains(got.failure, want) {
			t.Errorf("got %+v, want an error with %q", got, want)
		}
	}
}

func TestSkippingWithRandomFilters(t *testing.T) {
	data := groupedFile(t, func(r *groupedRow) { r.Score = math.NaN() })
	random := rand.New(rand.NewPCG(3, 4))
	var filter func(depth int) string
	filter = func(depth int) string {
		if depth > 0 {
			return fmt.Sprintf([]string{"(%s AND %s)", "(%s OR %s)", "NOT (%s AND %s)", "NOT (%s OR %s)"}[random.IntN(4)], filter(depth-1), filter(random.IntN(depth)))
		}
		forms := []string{"id %s %d", "%[2]d %[1]s id", "maybe %s %d", "price %s -%d.5", "name %s 'n%d'", "score %s %d", "id NOT IN (%[2]d, 0)"}
		return fmt.Sprintf(forms[random.IntN(len(forms))], strings.Fields("< <= = <> >= >")[random.IntN(6)], 10*random.IntN(10)+9*random.IntN(2))
	}
	skipped := 0
	for i := range 150 {
		skipped += skippingChangesNothing(t, data, filter(i%3)).skipped
	}
	if skipped < 2000 {
		t.Errorf("only %d rows were skipped", skipped)
	}
}

// An interrupted run may have begun before unused columns were skipped, and its digests then cover them.
func TestUnusedColumnsAreSkipped(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p := newPlan("parquet", 1, 0, runstate.Column{Name: "id", Type: "int64"}, runstate.Column{Name: "name", Type: "string"})
	p.Select, p.Vars = "id", map[string]string{}
	store := file.NewStore(disk(t, map[string]string{"1": groupedFile(t, func(*groupedRow) {})}))

	for wantNulls, unrecorded := range map[int]string{10: "nothing", 0: `,"skips_unused":true`} {
		sources := files.Sources{Stores: in(store), Formats: formats}
		src, found, err := sources.Find(t.Context(), p)
		must(err)
		splits, err := src.Split(t.Context())
		must(err)
		src, err = sources.Reopen(t.Context(), p, bytes.ReplaceAll(found.Own, []byte(unrecorded), nil), splits, nil)
		must(err)
		reader, err := src.Open(t.Context(), runstate.Range{To: 100})
		must(err)
		block, err := reader.Next(t.Context(), format.Limit{Rows: 10}, nil)
		must(err)
		if nulls := countNulls(t, reader, block); nulls != wantNulls {
			t.Errorf("got %d NULLs, want %d", nulls, wantNulls)
		}

		kept := []runstate.Range{{To: block.Step().To, Digest: reader.Digest()}}
		must(reader.Close())
		sources.Stores = in(odd{Store: store, change: func(o *stage.Object) { o.Device += 7 }})
		_, err = sources.Reopen(t.Context(), p, found.Own, splits, kept)
		must(err)
	}
}
