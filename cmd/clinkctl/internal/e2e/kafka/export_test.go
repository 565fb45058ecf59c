//go:build integration

package kafka

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/stage/kafka"
	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	recordtest.Run(t, func(t *testing.T) recordtest.Target {
		f, backend := newFixture(t), kafka.Backend(rand.Reader)
		at, err := backend.Expand(f.url(), map[string]any{"transaction_bytes": 15}, 0)
		check(t, err)
		alias, err := backend.Expand(strings.Replace(f.url(), "127.0.0.1", "localhost", 1), nil, 0)
		check(t, err)
		return recordtest.Target{Backend: backend, Place: at, Alias: alias, Rows: f.ids}
	})
}

func TestKeysAndHeaders(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	rows := []string{`{"k":"é\"","n":1,"tags":["a"]}`, `{"k":"","n":null,"tags":null}`, `{"k":null,"n":-3,"tags":[]}`}
	f.source("in.ndjson", strings.Join(rows, "\n"))
	f.Options["key"], f.Options["headers"] = "kk", "[n, tags]"
	f.run(64).Says(`"kk" does not exist`, "k, n, tags")
	f.Options["key"] = "k"
	f.run(0)
	f.expect("%K:%k %h %s", `3:é" n=1,tags=["a"] `+rows[0], "0: n=NULL,tags=NULL "+rows[1], "-1: n=-3,tags=[] "+rows[2])
}

func TestKeyKeepsItsText(t *testing.T) {
	t.Parallel()
	for name, texts := range map[string][]string{
		"in.csv":    {"id\n1.5\n7\n", "id\n1.5\n2.25\n", "id\n7\n", "id\n1.50\nx\n"},
		"in.ndjson": {`{"id":1.5}` + "\n" + `{"id":7}`, `{"id":1.5}` + "\n" + `{"id":2.25}`, `{"id":7}`, `{"id":1.50}` + "\n" + `{"id":"x"}`},
	} {
		f := newFixture(t)
		f.Options["key"] = "id"
		for i, text := range texts {
			f.source(name, text)
			f.run(0, "--key", fmt.Sprint(i))
		}
		f.expect("%k", "1.5", "7", "1.5", "2.25", "7", "1.50", "x")
	}
}

// A wider type would turn the key 7 into 7.0.
func TestKeyKeepsItsRecordedType(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Options["key"] = "id"
	f.source("in.csv", "id\n7\n")
	f.run(0, "--key", "a")
	f.source("in.csv", "id\n7\n1.5\n")
	f.run(65, "--key", "b")
	f.run(0, "--key", "b", "--type", "id:string")
	f.expect("%k %s", `7 {"id":7}`, `7 {"id":"7"}`, `1.5 {"id":"1.5"}`)
}

func TestRawValues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Options["value"] = "raw"
	f.source("in.csv", "a,b\n1,x\n2,\"y\nz\"\n")
	f.run(65).Says("in.csv:3", "not exactly one line")
	f.source("in.ndjson", "{\"a\": 1.0}\r\n\n{\"b\":2}")
	f.run(0)
	f.source("in.txt", "x\n\n")
	f.run(0, "--key", "lines", "--from-format", "lines")
	f.expect("%S %s", `10 {"a": 1.0}`, `7 {"b":2}`, "1 x", "0 ")
}

func TestParquetSource(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.call(0, "run", "--from", f.from, "--to", f.Path("in.parquet"))
	f.from = f.Path("in.parquet")
	f.run(0)
	f.assertExactlyOnce()
}

// librdkafka's murmur2_random is its equivalent of the Java client's partitioner.
func TestPartitioningAndOrder(t *testing.T) {
	t.Parallel()
	f, peer := newFixture(t), newFixture(t)
	f.generate(5000)
	f.Options["key"] = "user"
	f.run(0, "--subtasks", "3", "--source-split-bytes", "4KiB", "--checkpoint-rows", "700")
	f.assertExactlyOnce()
	f.kcat(strings.Join(f.consume(f.topic, "%k:v"), "\n")+"\n", "-P", "-K:", "-t", peer.topic, "-X", "partitioner=murmur2_random")
	f.expect("%k %p", f.consume(peer.topic, "%k %p")...)
}

// The export is several times the size of the producer's buffers, which are reused.
func TestLargeExport(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.generate(150_000)
	f.Options["key"], f.Options["headers"] = "user", "[id]"
	f.run(0)
	want := make([]string, f.rows)
	for id := range want {
		want[id] = fmt.Sprintf(`u%[2]d id=%[1]d {"id":%[1]d,"user":"u%[2]d"}`, id, id%50)
	}
	f.expect("%k %h %s", want...)
}

func TestCompression(t *testing.T) {
	t.Parallel()
	for code, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		f := newFixture(t)
		f.topic += "-new"
		f.source("in.csv", "v\n"+strings.Repeat("x", 1000))
		f.Options["compression"], f.Options["partitions"] = codec, "1"
		f.run(0)
		f.expect("%S", "1008")
		segment, err := os.ReadFile(fmt.Sprintf("%s/data/broker/%s-0/%020d.log", server(t, "_DIR"), f.topic, 0))
		check(t, err)
		if got := int(segment[22] & 7); got != code { // the low bits of the batch's attributes
			t.Errorf("%s: the stored batch has codec %d, want %d", codec, got, code)
		}
	}
}

func TestOversizedRecord(t *testing.T) {
	t.Parallel()
	const limit, largest = 2_000_000, 2_000_000 - 97 - len(`{"v":""}`)
	f := newFixture(t, fmt.Sprint("max.message.bytes=", limit))
	f.Options["compression"] = "none"
	f.source("in.csv", "v\na\n"+strings.Repeat("x", largest+1))
	f.run(65).Says("in.csv:3", "2000001 bytes", "max.message.bytes")
	f.expect("%S")
	f.source("in.csv", "v\na\n"+strings.Repeat("x", largest))
	f.run(0)
	f.expect("%S", "9", fmt.Sprint(limit-97))
}

func TestCompactedTopicNeedsKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "cleanup.policy=compact")
	f.source("in.csv", "id,v\n1,a\n,b\n")
	f.run(64).Says("need a key")
	f.Options["key"] = "id"
	f.run(65).Says("in.csv:3", "requires a key")
	f.expect("%s")
}

func TestPreflight(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.run(64, "--to", f.url()+"-absent", "--create-table=false").Says("does not exist", "--create-table")
	f.run(64, "--set", "sinks.0.kafka.metadata_topic="+newFixture(t).topic).Says("cleanup.policy=delete")
	f.Options["transaction"], f.Options["transaction_timeout"] = "run", "1h"
	f.run(64).Says("transaction.max.timeout.ms (10m0s)")
	delete(f.Options, "transaction_timeout") // the default adapts to the limit
	f.run(0)
	f.assertExactlyOnce()
}

func TestEmptySource(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Options["key"] = "user"
	f.generate(0)
	for _, action := range []string{"skip", "write"} {
		f.run(0, "--key", action, "--on-empty", action)
	}
	f.assertExactlyOnce()
}
