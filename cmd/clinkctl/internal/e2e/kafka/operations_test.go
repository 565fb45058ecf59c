//go:build integration

package kafka

import (
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func (f *fixture) doctor(code int, flags ...string) harness.Result {
	f.T.Helper()
	return f.call(code, append([]string{"doctor"}, f.command(flags...)[1:]...)...)
}

func TestDoctor(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unclean.leader.election.enable=true")
	metadata, absent := "metadata-"+f.topic, f.url()+"-new"
	f.Options["metadata_topic"] = metadata
	f.doctor(0).Prints("for read_committed consumers", "timeout 1m0s <= transaction.max.timeout.ms 10m0s", "warn  durability: a failover")
	f.doctor(0, "--to", absent)
	topics, err := f.admin.ListTopics(t.Context())
	check(t, err)
	if topics.Has(metadata) || topics.Has(f.topic+"-new") {
		t.Error("doctor created a topic")
	}

	f.createTopic(metadata)
	f.Options["transaction_timeout"], f.Options["key"] = "1h", "absent"
	f.doctor(4, "--to", absent, "--create-table=false").Prints("--create-table", "cleanup.policy=compact", "exceeds the broker's", `column "absent"`)

	f.broker, f.Options["ca_file"] = "clink:test-secret@"+server(t, "_SASL"), server(t, "_DIR")+"/data/ca.pem"
	for _, name := range []string{f.topic, metadata} {
		f.grant(kadm.NewACLs().Topics(name), kadm.OpDescribe, kadm.OpDescribeConfigs)
	}
	f.doctor(4).Prints("grant the Write ACL", "grant the Read ACL", "transactional IDs with the prefix")
}

// TestVerifyAndGC has an aborted transaction and another producer's records among the export's.
func TestVerifyAndGC(t *testing.T) {
	f := newProxied(t)
	f.Options["headers"] = "[id]"
	f.killInTransaction(2)
	f.call(4, "verify", "job").Prints("incomplete: ", "there is no receipt")
	f.call(0, "gc", "job", "--yes").Prints("spool", "kept: the run is in progress", "Removed 0")
	check(t, os.CopyFS(f.Path("copy"), os.DirFS(f.Path("state/.spool"))))
	f.kcat("foreign\n", "-P", "-t", f.topic)
	f.run(0)
	check(t, os.CopyFS(f.Path("state/.spool"), os.DirFS(f.Path("copy"))))
	f.call(0, "gc", "job", "--yes").Prints("Removed 3 items")
	f.run(0, "--key", "second", "--mode", "append")

	verify := []string{"verify", f.url(), "--key", "k", "--source", "--state", f.Path("none")}
	f.call(0, verify...).Prints("ok: receipts, source rows")
	f.generate(999)
	f.call(4, verify...).Prints("at least 1 unexpected")
	f.generate(1002)
	f.call(4, verify...).Prints("2 missing")
	f.generate(1000)
	f.source("in.csv", strings.Replace(f.ReadFile("in.csv"), "u7", "u8", 1))
	f.call(4, verify...).Prints("1 missing, 1 unexpected")

	ends, err := f.admin.ListEndOffsets(t.Context(), f.topic)
	check(t, err)
	_, err = f.admin.DeleteRecords(t.Context(), ends.Offsets())
	check(t, err)
	f.call(4, verify...).Prints("has been deleted up to offset")
	f.call(0, "verify", "job").Prints("not its current contents")
}
