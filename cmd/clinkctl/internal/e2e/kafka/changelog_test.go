//go:build integration

package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestTombstones(t *testing.T) {
	t.Parallel()
	var text string
	for i, row := range strings.Fields("1:insert 1:update_before 1:update_after 2:insert 2:update_before 3:update_after 1:delete 4:update_before 4:update_before 4:update_after 5:update_before") {
		id, kind, _ := strings.Cut(row, ":")
		text += fmt.Sprintf(`{"id":%s,"n":%d,"__row_kind":%q}`+"\n", id, i, kind)
	}
	for _, c := range []struct {
		value string
		flags []string
	}{{"json", nil}, {"json", []string{"--checkpoint-rows=1", "--set=sinks.0.kafka.transaction_bytes=1"}}, {"raw", []string{"--checkpoint-rows=3"}}} {
		f := newFixture(t)
		f.source("in.ndjson", text)
		f.Options["key"] = "id"
		f.Options["headers"] = "[n]"
		f.Options["tombstones"] = "true"
		f.Options["value"] = c.value
		f.run(0, c.flags...)
		var got []string
		for _, record := range f.consume(f.topic, "%k %h %S") {
			fields := strings.Fields(record)
			got = append(got, fields[0]+" "+fields[1]+map[bool]string{true: " null"}[fields[2] == "-1"])
		}
		slices.SortStableFunc(got, func(a, b string) int { return int(a[0]) - int(b[0]) })
		if want := "1 n=0,1 n=2,1 n=6 null,2 n=3,2 n=4 null,3 n=5,4 n=7 null,4 n=9,5 n=10 null"; strings.Join(got, ",") != want {
			t.Errorf("%v:\n got %s\nwant %s", c, strings.Join(got, ","), want)
		}
		f.call(0, "verify", f.url(), "--source")
	}
}

func TestTombstonesNeedKeysAndKinds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Options["key"], f.Options["tombstones"] = "id", "true"
	f.source("in.csv", "id,__row_kind\n1,\n,delete\n")
	f.run(65).Says("in.csv:3: column id: is NULL")
	f.run(64, "--where", "id > 0").Says("could drop a delete")
	f.source("in.csv", "id,__row_kind\n1,remove\n")
	f.run(65).Says("in.csv:2", "not a row kind")
	f.run(64, "--columns", "id:int64").Says("need the column __row_kind")
	f.source("in.ndjson", `{"id":1,"v":"a"}`)
	f.run(0)
	f.source("in.ndjson", `{"__row_kind":"delete","id":1}`)
	f.run(0, "--key", "next")
	f.expect("%k %s", `1 {"id":1,"v":"a","__row_kind":null}`, "1 ")
}

func TestRawValuesWithKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Options["value"], f.Options["key"] = "raw", "id"
	f.run(65).Says("in.csv:2", "not a JSON object")
	rows := []string{`{"id":""}`, ` {"x":{"id":0}, "id": 1.50, "at":"2026-01-01T10:00:00+02:00"}`, `{"id":"\u00e9"}`, `{"id":null}`, `{}`}
	f.source("in.ndjson", strings.Join(rows, "\n"))
	f.run(0)
	f.expect("%K:%k %s", "0: "+rows[0], "4:1.50 "+rows[1], "2:é "+rows[2], "-1: "+rows[3], "-1: "+rows[4])
}

func TestTopicPolicy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Options["metadata_topic"] = "forbidden-" + f.topic
	f.run(64).Says("ask the platform team")
	f.Options["metadata_topic"] = "strict-" + f.topic
	f.run(0)
	f.assertExactlyOnce()
}

func TestTruncatedMetadataTopic(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	name, ctx := f.topic+"-metadata", t.Context()
	f.Options["metadata_topic"] = name
	f.createTopic(name, "cleanup.policy=compact,delete")
	f.kcat("old:record\n", "-P", "-K:", "-t", name, "-p", "0")
	var first kadm.Offsets
	first.AddOffset(name, 0, 1, -1)
	deleted, err := f.admin.DeleteRecords(ctx, first)
	check(t, err)
	check(t, deleted.Error())
	_, err = f.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, name)
	check(t, err)
	eventually(t, "the policy has changed", func() bool {
		configs, _ := f.admin.DescribeTopicConfigs(ctx, name)
		return len(configs) == 1 && slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.Key == "cleanup.policy" && c.MaybeValue() == "compact" })
	})
	f.run(0).Says("has lost its records before offset 1")
}
