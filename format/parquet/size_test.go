package parquet

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/format/formattest"
)

type valueOf func(row int) string

func noise(seed int) *rand.Rand { return rand.New(rand.NewPCG(1, uint64(seed))) }

func randomFloat(row int) string { return fmt.Sprint(noise(row).Float64()) }
func randomInt(row int) string   { return fmt.Sprint(int64(noise(row).Uint64())) }
func zero(int) string            { return "0" }

func hexToken(row int) string {
	r := noise(row)
	return fmt.Sprintf("%016x%016x%016x%016x", r.Uint64(), r.Uint64(), r.Uint64(), r.Uint64())
}

func jsonEvent(row int) string {
	return fmt.Sprintf(`{"id":%d,"status":"shipped","warehouse":"north","total":%d}`, row, noise(row).IntN(999))
}

// images gives distinct values, each of which embeds one of a few incompressible ones.
func images(kinds, size int) valueOf {
	return func(row int) string {
		image := make([]byte, size*3/4)
		_, _ = rand.NewChaCha8([32]byte{byte(noise(row).IntN(kinds))}).Read(image) // it never fails
		return fmt.Sprintf(`{"id":%d,"image":%q}`, row, base64.StdEncoding.EncodeToString(image))
	}
}

func changing(at int, before, after valueOf) valueOf {
	return func(row int) string {
		if row < at {
			return before(row)
		}
		return after(row)
	}
}

// unevenColumns are columns that no single sample represents.
var unevenColumns = []struct {
	name, typ string
	rows      int
	value     valueOf
}{
	{"floats, then zeros", "float64", 200_000, changing(40_000, randomFloat, zero)},
	{"floats, then prices", "float64", 200_000, changing(40_000, randomFloat, func(i int) string { return fmt.Sprint(float64(noise(i).IntN(5000)) / 100) })},
	{"floats, then pairs", "float64", 200_000, changing(40_000, randomFloat, func(i int) string { return randomFloat(i / 2) })},
	{"floats with a long period", "float64", 150_000, func(i int) string { return randomFloat(i % 15_000) }},
	{"floats with a shorter period", "float64", 150_000, func(i int) string { return randomFloat(i % 9001) }},
	{"integers, then small ones", "int64", 200_000, changing(40_000, randomInt, func(i int) string { return fmt.Sprint(noise(i).Int64() & 0x0f0f0f0f0f0f0f0f) })},
	{"sparse zeros", "float64", 200_000, changing(10_000, randomFloat, func(i int) string { return []string{"0", "NULL"}[min(i%4, 1)] })},
	{"sawtooth", "int64", 200_000, func(i int) string { return fmt.Sprint(i * 7919 % 100_003) }},
	{"periodic codes", "int32", 200_000, func(i int) string { return fmt.Sprint(noise(i % 20_000).IntN(256)) }},
	{"tokens, then JSON", "string", 36_000, changing(6000, hexToken, jsonEvent)},
	{"JSON, then tokens", "string", 36_000, changing(6000, jsonEvent, hexToken)},
	{"small images", "string", 2000, images(60, 1000)},
	{"medium images", "string", 500, images(12, 5000)},
	{"large images", "string", 150, images(3, 20_000)},
	{"one huge image", "string", 40, images(1, 70_000)},
}

// compareWithStock fails if a column is more than 1.6 times as large as with another compressor,
// which returns the total size of the pages that it is given.
func compareWithStock(t *testing.T, stock func(pages [][]byte) int) {
	for _, c := range unevenColumns {
		schema := formattest.ParseSchema("v:" + c.typ)
		rows := make([][]string, c.rows)
		for i := range rows {
			rows[i] = []string{c.value(i)}
		}
		batch := formattest.Of(schema, rows...)
		for _, options := range []map[string]any{nil, {"encodings": "compact"}} {
			pages, got := pageBodies(t, encode(t, newFormat(t, options), schema, batch))
			want := stock(pages)
			t.Logf("%s %v: %d bytes, ratio %.2f", c.name, options, got, float64(got)/float64(want))
			if got > want*8/5 {
				t.Errorf("%s %v: got %d bytes, and %d with stock Zstandard", c.name, options, got, want)
			}
		}
	}
}

// pageBodies returns the decompressed pages of a file's first column, and their stored size.
func pageBodies(t *testing.T, file []byte) (pages [][]byte, stored int) {
	for _, group := range open(t, file).Metadata().RowGroups {
		chunk := bytes.NewBuffer(file[group.FileOffset:][:group.Columns[0].MetaData.TotalCompressedSize])
		for chunk.Len() > 0 {
			var h pqformat.PageHeader
			err := thrift.NewDecoder(new(thrift.CompactProtocol).NewReader(chunk)).Decode(&h)
			if err != nil {
				t.Fatal(err)
			}
			v2 := h.DataPageHeaderV2
			body := chunk.Next(int(h.CompressedPageSize))[v2.V.DefinitionLevelsByteLength:]
			stored += len(body)
			if !v2.Valid || v2.V.IsCompressed.V {
				if body, err = new(zstdCodec).Decode(nil, body); err != nil {
					t.Fatal(err)
				}
			}
			pages = append(pages, body)
		}
	}
	return pages, stored
}

func TestSizeIsNearStockZstandard(t *testing.T) {
	library, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false))
	if err != nil {
		t.Fatal(err)
	}
	compareWithStock(t, func(pages [][]byte) (size int) {
		for _, page := range pages {
			size += len(library.EncodeAll(page, nil))
		}
		return size
	})
}
