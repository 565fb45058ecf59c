//go:build integration

package kafka

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestDroppedReplies(t *testing.T) {
	for name, match := range map[string]func([]byte) bool{
		"index":       nth(1, kmsg.Produce),
		"mark":        nth(2, kmsg.Produce),
		"records":     nth(3, kmsg.Produce),
		"commit":      nth(1, kmsg.EndTxn),
		"last commit": nth(5, kmsg.EndTxn),
	} {
		t.Run(name, func(t *testing.T) {
			f := newProxied(t)
			dropped := f.proxy.Once(tcpproxy.DropReply, match)
			f.run(0)
			if !dropped() {
				t.Fatal("no reply was dropped")
			}
			f.assertExactlyOnce()
		})
	}
}

func TestUnansweredRequestTimesOut(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.EndTxn} {
		t.Run(key.Name(), func(t *testing.T) {
			f := newProxied(t)
			f.Options["timeout"] = "2s"
			p, release := f.pauseAt(nth(3, key))
			f.Wait(p).Exits(0, "")
			release(tcpproxy.Forward)
			f.assertExactlyOnce()
		})
	}
}

func TestOutageLongerThanTransactionTimeout(t *testing.T) {
	f := newProxied(t)
	f.oneTransaction()
	f.Options["transaction_timeout"] = "2s"
	f.killInTransaction(1)
	eventually(t, "the broker aborts the transaction", func() bool { return len(f.openTransactions()) == 0 })
	f.expect("%s")
	second := f.proxy.Once(tcpproxy.Forward, nth(2, kmsg.EndTxn))
	f.call(0, "resume", f.Token())
	if second() {
		t.Error("the run took more than one transaction")
	}
	f.assertExactlyOnce()
}

func TestStallLongerThanTransactionTimeout(t *testing.T) {
	f := newProxied(t)
	f.Options["transaction_timeout"] = "1s"
	p, release := f.pauseAt(nth(2, kmsg.EndTxn))
	eventually(t, "the broker aborts the transaction", func() bool { return len(f.openTransactions()) == 0 })
	release(tcpproxy.Forward)
	f.Wait(p).Exits(0, "")
	f.assertExactlyOnce()
}

func TestSwitchToBatchesAfterDecision(t *testing.T) {
	f := newProxied(t)
	f.oneTransaction()
	f.killInTransaction(1)
	f.Options["transaction"], f.Options["transaction_bytes"] = "batch", "15000"
	second := f.proxy.Once(tcpproxy.Forward, nth(2, kmsg.EndTxn))
	f.run(0)
	if !second() {
		t.Error("the rerun ignored the new options")
	}
	f.assertExactlyOnce()
}

func TestLostSpoolIsRebuiltOnlyFromTheSameSource(t *testing.T) {
	f := newProxied(t)
	f.killInTransaction(3)
	check(t, os.RemoveAll(f.Path("state/.spool")))
	f.source("in.csv", strings.ReplaceAll(f.ReadFile("in.csv"), ",u1", ",x1"))
	f.run(4).Says("cannot rebuild")
	if n, open := len(f.ids()), f.openTransactions(); n == 0 || n >= f.rows || len(open) > 0 {
		t.Fatalf("%d records and open transactions %v, want some records and none open", n, open)
	}
	f.generate(f.rows)
	f.run(0)
	f.assertExactlyOnce()
}

func TestStalledPublisherIsFenced(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.EndTxn} {
		t.Run(key.Name(), func(t *testing.T) {
			f := newProxied(t)
			p, release := f.pauseAt(nth(4, key))
			f.run(0, "--state", f.Path("other"))
			release(tcpproxy.Forward)
			f.Wait(p).Exits(0, "")
			f.assertExactlyOnce()
		})
	}
}

func TestOpenTransactionDoesNotBlockOtherJobs(t *testing.T) {
	f, other := newProxied(t), newFixture(t)
	f.killInTransaction(1)
	other.run(0)
	other.assertExactlyOnce()
	if len(f.openTransactions()) != 1 {
		t.Error("the other job ended the transaction or waited for it")
	}
	f.run(0)
	f.assertExactlyOnce()
}

func TestTopicRecreatedAfterDecision(t *testing.T) {
	f := newProxied(t)
	f.killInTransaction(2)
	_, err := f.admin.DeleteTopic(t.Context(), f.topic)
	check(t, err)
	f.createTopic(f.topic)
	f.call(3, "resume", f.Token()).Says("replaced")
	f.expect("%s")
}

func (f *fixture) configure(topic, name, value string) {
	_, err := f.admin.AlterTopicConfigs(f.T.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	check(f.T, err)
	eventually(f.T, "the broker has the setting", func() bool {
		found, err := f.admin.DescribeTopicConfigs(f.T.Context(), topic)
		return err == nil && slices.ContainsFunc(found[0].Configs, func(c kadm.Config) bool { return c.Key == name && c.MaybeValue() == value })
	})
}

func TestRecordRejectedAfterDecision(t *testing.T) {
	f := newProxied(t)
	f.source("in.csv", f.ReadFile("in.csv")+fmt.Sprintf("%d,%s\n", f.rows, strings.Repeat("x", 5000)))
	f.rows++
	f.killInTransaction(1)
	f.configure(f.topic, "max.message.bytes", "4000")
	f.run(4).Says("MESSAGE_TOO_LARGE")
	if open := f.openTransactions(); len(open) > 0 {
		t.Errorf("open transactions: %v", open)
	}
	f.configure(f.topic, "max.message.bytes", "20000")
	f.run(0)
	f.assertExactlyOnce()
}

func TestReceiptsSurviveCompaction(t *testing.T) {
	f := newProxied(t)
	metadata := "metadata-" + f.topic
	f.createTopic(metadata, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0")
	f.Options["metadata_topic"], f.Options["transaction_timeout"] = metadata, "2s"
	f.killInTransaction(4)
	eventually(t, "only the last committed receipt of each file is left", func() bool {
		f.kcat("roll:segment\n", "-P", "-K:", "-p", "0", "-t", metadata)
		keys := f.kcat("", "-C", "-e", "-t", metadata, "-X", "isolation.level=read_uncommitted", "-f", `%k\n`)
		return strings.Count(keys, "/receipt/") <= 2
	})
	check(t, os.RemoveAll(f.Path("state")))
	f.run(0)
	f.assertExactlyOnce()
}

func TestRunStaysOpenWhileItsRecordsAreHidden(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	other, err := kgo.NewClient(kgo.SeedBrokers(f.broker), kgo.TransactionalID(f.topic), kgo.DisableClientMetrics())
	check(t, err)
	defer other.Close()
	check(t, other.BeginTransaction())
	check(t, other.ProduceSync(t.Context(), &kgo.Record{Topic: f.topic, Key: []byte("u0")}).FirstErr())
	f.Options["key"], f.Options["timeout"] = "user", "3s"
	f.run(3, "--commit-wait", "1ms").Says("the records are committed", "transaction at offset 0")
	check(t, other.EndTransaction(t.Context(), kgo.TryAbort))
	f.call(0, "resume", f.Token())
	f.assertExactlyOnce()
}
