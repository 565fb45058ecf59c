package ndjson

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

const mixed = "id:int64 order_id:int64 part_id:int32 qty:int32 price:decimal(12,2) discount:decimal(4,2) tax:decimal(4,2) flag:string " +
	"status:string ship_date:date created_at:timestamp instruct:string mode:string country:string user_key:string score:float64 note:string comment:string"

var words = []string{"furiously", "carefully", "deposits", "accounts,", `\"ironic\"`, "final", "bold", "express\\n", "theodolites", "pinto", "beans", "to", "among", "Zürich"}

func comment(r *rand.Rand, n int) string {
	var all []string
	for range n {
		w := words[r.IntN(len(words))]
		if r.IntN(10) > 0 {
			w = words[5]
		}
		all = append(all, w)
	}
	return `"` + strings.Join(all, " ") + `"`
}

// orNull gives a value, or null, so many times in ten.
func orNull(r *rand.Rand, nulls int, value string) string {
	if r.IntN(10) < nulls {
		return "null"
	}
	return value
}

// members are those of a record of the mixed table, in the order of its columns.
func members(r *rand.Rand, i int) []string {
	day := fmt.Sprintf("%d-%02d-%02d", 1992+r.IntN(7), 1+r.IntN(12), 1+r.IntN(28))
	return []string{fmt.Sprintf(`"id":%d`, i), fmt.Sprintf(`"order_id":%d`, 4*i+r.IntN(30)), fmt.Sprintf(`"part_id":%d`, r.IntN(2_000_000)),
		fmt.Sprintf(`"qty":%d`, 1+r.IntN(50)), fmt.Sprintf(`"price":%d.%02d`, r.IntN(200_000), r.IntN(100)),
		fmt.Sprintf(`"discount":0.%02d`, r.IntN(11)), fmt.Sprintf(`"tax":0.%02d`, r.IntN(9)),
		fmt.Sprintf(`"flag":"%c"`, "NAR"[r.IntN(3)]), fmt.Sprintf(`"status":"%c"`, "OF"[r.IntN(2)]), `"ship_date":"` + day + `"`,
		fmt.Sprintf(`"created_at":"%s %02d:%02d:%02d.%03d"`, day, r.IntN(24), r.IntN(60), r.IntN(60), r.IntN(1000)),
		`"instruct":"` + []string{"DELIVER IN PERSON", "COLLECT COD", "NONE", "TAKE BACK RETURN"}[r.IntN(4)] + `"`,
		`"mode":"` + []string{"REG AIR", "AIR", "RAIL", "SHIP", "TRUCK"}[r.IntN(5)] + `"`, `"country":"` + []string{"US", "DE", "FR"}[r.IntN(3)] + `"`,
		fmt.Sprintf(`"user_key":"u-%016x"`, r.Uint64()), `"score":` + orNull(r, 1, fmt.Sprint(r.NormFloat64()*1000)),
		`"note":` + orNull(r, 8, fmt.Sprintf(`"express%d"`, r.IntN(1000))), `"comment":` + comment(r, 3+r.IntN(5))}
}

func record(members []string) string { return "{" + strings.Join(members, ",") + "}\n" }

const nested = "id:int64 at:timestamptz user:struct<name:string,place:struct<city:string,lat:decimal(18,9),lon:decimal(18,9)>> " +
	"tags:list<string> items:list<struct<sku:string,qty:int64,price:decimal(18,4)>>"

func nestedRecord(r *rand.Rand, i int) string {
	var tags, items []string
	for range r.IntN(5) {
		tags = append(tags, []string{`"new"`, `"gift"`, `"return"`}[r.IntN(3)])
	}
	for range 1 + r.IntN(4) {
		items = append(items, fmt.Sprintf(`{"sku":"SKU-%05d","qty":%d,"price":%v}`, r.IntN(5000), 1+r.IntN(9), float64(r.IntN(50_000))/100))
	}

	place := fmt.Sprintf(`{"city":"City %d","lat":%.5f,"lon":%.5f}`, r.IntN(300), 180*r.Float64()-90, 360*r.Float64()-180)
	return fmt.Sprintf(`{"id":%d,"at":"2026-11-30T%02d:%02d:00Z","user":{"name":"user %d","place":%s},"tags":[%s],"items":[%s]}`+"\n",
		i, r.IntN(24), r.IntN(60), r.IntN(100_000), orNull(r, 1, place), strings.Join(tags, ","), strings.Join(items, ","))
}

// decoded are the files that decoding is measured with. The same seed makes the same ones.
var decoded = []struct {
	name, schema string
	record       func(r *rand.Rand, i int) string
}{
	{"ordered", mixed, func(r *rand.Rand, i int) string { return record(members(r, i)) }},
	{"spaced", mixed, func(r *rand.Rand, i int) string { // as Python writes it
		return strings.ReplaceAll("{"+strings.Join(members(r, i), ", ")+"}\n", `":`, `": `)
	}},
	{"shuffled", mixed, func(r *rand.Rand, i int) string {
		all := members(r, i)
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		return record(all)
	}},
	{"missing", mixed, func(r *rand.Rand, i int) string {
		var some []string
		for _, m := range members(r, i) {
			if r.IntN(5) > 0 {
				some = append(some, m)
			}
		}
		return record(some)
	}},
	{"undeclared", "id:int64 price:decimal(12,2) ship_date:date comment:string", func(r *rand.Rand, i int) string { return record(members(r, i)) }},
	{"numbers", "a:int64 b:int32 c:decimal(18,2) d:float64 e:uint64", func(r *rand.Rand, i int) string {
		return fmt.Sprintf(`{"a":%d,"b":%d,"c":%d.%02d,"d":%v,"e":%d}`+"\n", r.Int64()>>r.IntN(60), r.Int32()-1<<30, r.IntN(1e9), r.IntN(100), r.NormFloat64(), r.Uint64()>>r.IntN(60))
	}},
	{"nested", nested, nestedRecord},
	{"texts", "a:string b:string", func(r *rand.Rand, i int) string {
		return `{"a":` + comment(r, 100) + `,"b":` + comment(r, 200) + "}\n"
	}},
}

// chunkOf makes about n bytes of records.
func chunkOf(record func(*rand.Rand, int) string, n int) []byte {
	r := rand.New(rand.NewPCG(1, 2))
	b := make([]byte, 0, n+64<<10)
	for i := 1; len(b) < n; i++ {
		b = append(b, record(r, i)...)
	}
	return b
}

func BenchmarkDecodeChunk(b *testing.B) {
	for _, test := range decoded {
		b.Run(test.name, func(b *testing.B) {
			benchmarkDecode(b, formattest.ParseSchema(test.schema), chunkOf(test.record, format.BlockSize))
		})
	}
	b.Run("inferred", func(b *testing.B) {
		schema := formattest.ParseSchema(mixed)
		schema.Closed = true
		benchmarkDecode(b, schema, chunkOf(decoded[0].record, format.BlockSize))
	})
	b.Run("copied", func(b *testing.B) { benchmarkDecode(b, nil, chunkOf(decoded[0].record, format.BlockSize)) })
}

func BenchmarkSampleNested(b *testing.B) {
	chunk := chunkOf(nestedRecord, format.BlockSize)
	sampler := made().NewSampler()
	b.SetBytes(int64(len(chunk)))
	for b.Loop() {
		if err := sampler.Sample(chunk, 0); err != nil {
			b.Fatal(err)
		}
	}
}

func benchmarkDecode(b *testing.B, schema *columnar.Schema, file []byte) {
	d, err := made().NewDecoder(format.Reading{Schema: schema})
	if err != nil {
		b.Fatal(err)
	}
	chunk := make([]byte, len(file), len(file)+format.Slack)
	var out columnar.Batch
	decode := func() {
		copy(chunk, file)
		if err := d.Decode(chunk, 0, &out); err != nil {
			b.Fatal(err)
		}
	}
	decode()
	b.SetBytes(int64(len(file)))
	b.ReportAllocs()
	for b.Loop() {
		decode()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(out.Rows), "ns/row")
}
