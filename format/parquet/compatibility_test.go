package parquet

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

// goldenRows returns rows that trigger every encoding and every difference between revisions.
// Changing them invalidates the digests below.
func goldenRows() (*columnar.Schema, *columnar.Batch) {
	schema := formattest.ParseSchema("id:int64! few:int32 f32:float32 f64:float64 nan:float64 price:decimal(30,2) day:date " +
		"clock:time local:timestamp utc:timestamptz key:uuid path:string hex:string flag:bool times:list<time>")
	var rows [][]string
	for i := range uint64(20_000) {
		n := i * 0x9e3779b97f4a7c15
		clock := fmt.Sprintf("%02d:%02d:%02d", n%24, n%59, n%53)
		row := []string{fmt.Sprint(i), fmt.Sprint(n % 5), fmt.Sprint(n >> 44), fmt.Sprintf("%d.%d", n>>50, n%997), fmt.Sprint(i),
			fmt.Sprintf("%d.25", n), fmt.Sprintf("2026-01-%02d", 1+n%28), clock, "2026-01-02 " + clock, "2026-01-02 " + clock + "Z",
			fmt.Sprintf("00000000-0000-0000-0000-%012x", n>>16), fmt.Sprintf("/orders/%08d", i), fmt.Sprintf("%x", n),
			fmt.Sprint(n%3 == 0), `["` + clock + `",null]`}
		row[1+i%14] = "NULL"
		if i == 12_345 {
			row[4] = "NaN"
		}
		rows = append(rows, row)
	}
	return schema, formattest.Of(schema, rows...)
}

// The digests are those of files that the binary of commit a6e695e wrote from goldenRows as CSV.
// For passthrough, its input was the file of the first case. If an upgrade of a compression library
// breaks this test, lost files of older runs can no longer be rebuilt.
func TestRevision1MatchesRelease(t *testing.T) {
	schema, batch := goldenRows()
	var first []byte
	for _, c := range []struct {
		options     map[string]any
		passthrough bool
		run, sha256 string
	}{
		{nil, false, "20261225t015659z25d87722", "ea431b2469b846d8f0aef34111cfa820ca4a9032b7f523ba2e0cce1835fc8701"},
		{map[string]any{"compat": true}, false, "20261225t015659z63518c4a", "2e2d4d0af3af5cd74657166cc34b6a8ef13706bf2fd9cd6a4299475743e96170"},
		{map[string]any{"compression": "snappy"}, false, "20261225t015659zbc5937da", "d1c47d2c15a6a3cb42626813a9f6320118ef29dd8516aed89087074e80ee92ea"},
		{map[string]any{"compression": "gzip"}, false, "20261225t015700z4e486e7a", "fc03923cbd8a9368b0951c3e16a78d5faaeaedf4e6fc5f55d1a42fcee8c63596"},
		{map[string]any{"compression": "lz4_raw"}, false, "20261225t015700zba74187d", "a12271166dfb18d84da3a6ded78fa89367dd739cdccb716909cbe08b82bc6289"},
		{map[string]any{"compression": "none"}, false, "20261225t015700zef6416c4", "9d508bcf097482ed83dde76e6b560e1b0370515217f9ac5546b2d1165e079b01"},
		{nil, true, "20261225t015701z3b040498", "5918d19c2404570230b2b8660cd1c85f5c1bada6b6fa2b2bed5d239f5575a80c"},
	} {
		f := newFormat(t, c.options).Revision(1).(*Format)
		meta := [][2]string{{"clinkctl.run", c.run}, {"clinkctl.artifact", "sub0-" + c.run + "-000001.parquet"}}
		file, err := formattest.Encode(f, format.Target{Schema: schema, Meta: meta}, batch)
		if c.passthrough {
			file, err = joinedWithMeta(f, meta, math.MaxInt32, first)
		}
		if got := fmt.Sprintf("%x", sha256.Sum256(file)); err != nil || got != c.sha256 {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
		if first == nil {
			first = file
		}
	}
	if f := newFormat(t, nil); f.Revision(0) != nil || f.Revision(5) != nil {
		t.Error("got a writer for an unknown revision")
	}
}

// The digest of revision 2 is that of the file that the binary of commit 641c604 wrote from goldenRows.
// Revision 3 is released too, so a change to its digest needs a new revision.
func TestLaterRevisionsKeepTheirBytes(t *testing.T) {
	const run = "20261227t000408z991e49dc"
	schema, batch := goldenRows()
	schema.Columns[0].Required = false // as that binary read it
	meta := [][2]string{{"clinkctl.run", run}, {"clinkctl.artifact", "sub0-" + run + "-000001.parquet"}}
	for revision, want := range map[int]string{
		2: "572e97946c23031b3a38c9996c3c28ed287ab23d34998f4d0aea8cacc1b7a837",
		3: "bbbf13469054bce102be2a02d3e5cd41b70dbf608230d3fd6f194a3a325569e3",
	} {
		file, err := formattest.Encode(newFormat(t, nil).Revision(revision), format.Target{Schema: schema, Meta: meta}, batch)
		if got := fmt.Sprintf("%x", sha256.Sum256(file)); err != nil || got != want {
			t.Errorf("revision %d: got %s, %v", revision, got, err)
		}
	}
}

// The digests are those of files that the binaries of the commits b5b4660e (revision 3) and f522b220 (revision 4)
// wrote from goldenRows as CSV. For passthrough, the input was the file of the revision's first case.
func TestLaterRevisionsMatchReleases(t *testing.T) {
	schema, batch := goldenRows()
	first := map[int][]byte{}
	for _, c := range []struct {
		revision    int
		options     map[string]any
		passthrough bool
		run, sha256 string
	}{
		{3, nil, false, "20261227t201820z06b90171", "a088c00f53d8ca1d332a1aa5dd280328e3b370cd8f49853b4f6d3e57c4fae934"},
		{3, map[string]any{"encodings": "compact"}, false, "20261227t201824z71fbe2a7", "7584ce76da6c03c555aded33afc1ae68a37a6a5faa9e03cca77fc1c4e0b5af1a"},
		{3, map[string]any{"compat": true}, false, "20261227t201828z288311e3", "f86debee9073110e2e16e84996f2dda6e1bbcbeb7788ca55af45c50607569be8"},
		{3, nil, true, "20261227t201833z7de54aaf", "37115c81743710f2fb143758af735ca7f806d55b76ca6ad3d0ea372caa333223"},
		{4, nil, false, "20261231t001417z48aa0382", "a0b1f2b04a41316827a9f7d959411ece1ecab67493d31026e9135f7fbe6de1f6"},
		{4, map[string]any{"encodings": "compact"}, false, "20261231t001418z571715ca", "8d8abfcca8519f6c0ff4c8342edbbb2b129debb38133a15d1b47ef0fa81161f6"},
		{4, map[string]any{"compat": true}, false, "20261231t001419z87c59160", "1eed623d1201a4950a6831cedd979d679973348d26127a1477fb312de4f64eb0"},
		{4, nil, true, "20261231t001420za0cf5f32", "d5f8e28ce08e3e620b527d206f382bfcf11e4b1b4b5f5dfcf271fec8b8c791e9"},
	} {
		f := newFormat(t, c.options).Revision(c.revision).(*Format)
		meta := [][2]string{{"clinkctl.run", c.run}, {"clinkctl.artifact", "sub0-" + c.run + "-000001.parquet"}}
		var file []byte
		var err error
		if c.passthrough {
			file, err = joinedWithMeta(f, meta, math.MaxInt32, first[c.revision])
		} else {
			file, err = formattest.Encode(f, format.Target{Schema: schema, Meta: meta}, batch)
		}
		if got := fmt.Sprintf("%x", sha256.Sum256(file)); err != nil || got != c.sha256 {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
		if first[c.revision] == nil {
			first[c.revision] = file
		}
	}
}

func TestEncodingsOption(t *testing.T) {
	schema, batch := goldenRows()
	const compatible = "DELTA_BINARY_PACKED DELTA_BYTE_ARRAY PLAIN RLE RLE_DICTIONARY"
	for _, c := range []struct {
		options map[string]any
		want    string
	}{
		{nil, compatible},
		{map[string]any{"encodings": "compatible"}, compatible},
		{map[string]any{"compat": true}, "PLAIN PLAIN_DICTIONARY RLE"},
		{map[string]any{"encodings": "compact"}, "BYTE_STREAM_SPLIT DELTA_BINARY_PACKED DELTA_BYTE_ARRAY DELTA_LENGTH_BYTE_ARRAY PLAIN RLE RLE_DICTIONARY"},
	} {
		used := map[string]bool{}
		for _, chunk := range open(t, encode(t, newFormat(t, c.options), schema, batch)).Metadata().RowGroups[0].Columns {
			for _, e := range chunk.MetaData.Encoding {
				used[e.String()] = true
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(used)), " "); got != c.want {
			t.Errorf("%v: got %s, want %s", c.options, got, c.want)
		}
	}
}

func TestNaNCountAndColumnIndex(t *testing.T) {
	schema := formattest.ParseSchema("a:float64 b:float32 c:int64")
	f := newFormat(t, nil)
	f.groupRows, f.pageBytes = 2, 1
	file := encode(t, f, schema, formattest.Of(schema, []string{"NaN", "NULL", "1"}, []string{"NaN", "NULL", "2"}, []string{"1", "NaN", "3"}))
	meta, _ := readFields(file[tableOf(t, nil, file).(*tableFile).footer:])
	groups, _ := meta.list(metaGroups)
	var got []string
	for _, group := range groups {
		chunks, _ := group.list(groupColumns)
		for _, chunk := range chunks {
			column, _ := chunk.within(chunkMeta)
			statistics, _ := column.within(columnStatistics)
			text := "none"
			if statistics.of(9, thriftI64) != nil {
				text = fmt.Sprint(statistics.number(9))
			}
			if _, ok := chunk.find(chunkColumnIndex); ok {
				text += "+index"
			}
			got = append(got, text)
		}
	}
	if want := []string{"2", "0+index", "none+index", "0+index", "1", "none+index"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCompatCoversEveryWarning(t *testing.T) {
	schema := formattest.ParseSchema(everyType)
	got := newFormat(t, nil).Warnings(schema)
	if len(got) != 2 || !strings.Contains(got[0], `time columns ("t", "ls.element.x")`) || !strings.Contains(got[1], `uuid columns ("id", "s.a.b")`) {
		t.Errorf("got %q", got)
	}
	compat := newFormat(t, map[string]any{"compat": true})
	if got := compat.Warnings(schema); got != nil {
		t.Errorf("with compat: got %q", got)
	}
	for _, e := range open(t, encode(t, compat, schema)).Metadata().Schema {
		switch e.LogicalType.Value.(type) {
		case *pqformat.TimeType, *pqformat.UUIDType:
			t.Errorf("with compat, column %s is %s", e.Name, e.LogicalType.String())
		}
	}
}
