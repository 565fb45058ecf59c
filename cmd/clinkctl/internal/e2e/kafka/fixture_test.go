//go:build integration

// Package kafka tests the Kafka sink against the broker of scripts/services/kafka. Results are read
// with kcat, which shares no code with the sink.
package kafka

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

// server returns a variable that the server script sets.
func server(t *testing.T, suffix string) string {
	value := os.Getenv("CLINKCTL_TEST_KAFKA" + suffix)
	if value == "" {
		t.Fatal(`no broker; run: eval "$(scripts/services/kafka start DIR)"`)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(harness.Timeout); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// fixture is a job with its own topic, which has three partitions.
type fixture struct {
	*harness.Workspace
	admin               *kadm.Client
	broker, topic, from string
	flags               []string
	rows                int
}

func newFixture(t *testing.T, configs ...string) *fixture {
	client, err := kgo.NewClient(kgo.SeedBrokers(server(t, "")), kgo.MetadataMinAge(10*time.Millisecond), kgo.DisableClientMetrics())
	check(t, err)
	t.Cleanup(client.Close)
	f := &fixture{Workspace: harness.NewWorkspace(t), admin: kadm.NewClient(client), broker: server(t, ""), topic: rand.Text()}
	f.Options = map[string]string{"transactional_id_prefix": f.topic + "-"}
	f.createTopic(f.topic, configs...)
	f.generate(6)
	return f
}

func (f *fixture) createTopic(name string, configs ...string) {
	values := map[string]*string{}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		values[name] = &value
	}
	created, err := f.admin.CreateTopic(f.T.Context(), 3, 1, values, name)
	check(f.T, err)
	eventually(f.T, "the topic exists", func() bool {
		topics, _ := f.admin.ListTopics(f.T.Context(), name)
		ends, err := f.admin.ListEndOffsets(f.T.Context(), name)
		return topics[name].ID == created.ID && err == nil && ends.Error() == nil
	})
}

func (f *fixture) source(name, text string) {
	f.WriteFile(name, text)
	f.from = f.Path(name)
}

// generate writes a source with ascending IDs. A record takes about 27 bytes.
func (f *fixture) generate(rows int) {
	text := []byte("id,user\n")
	for id := range rows {
		text = fmt.Appendf(text, "%d,u%d\n", id, id%50)
	}
	f.source("in.csv", string(text))
	f.rows = rows
}

func (f *fixture) url() string { return "kafka://" + f.broker + "/" + f.topic }

func (f *fixture) command(flags ...string) []string {
	args := []string{"run", "--name", "job", "--from", f.from}
	for name, value := range map[string]string{"--key": "k", "--to": f.url()} {
		if !slices.Contains(flags, name) {
			args = append(args, name, value)
		}
	}
	for name, value := range f.Options {
		args = append(args, "--set", "sinks.0.kafka."+name+"="+value)
	}
	return slices.Concat(args, f.flags, flags)
}

func (f *fixture) run(code int, flags ...string) harness.Result {
	f.T.Helper()
	return f.call(code, f.command(flags...)...)
}

func (f *fixture) call(code int, args ...string) harness.Result {
	f.T.Helper()
	r := f.Call(production.Wiring(), args...)
	if r.Code != code {
		f.T.Fatalf("%q exited with %d, want %d:\n%s%s", args, r.Code, code, r.Out, r.Err)
	}
	return r
}

func (f *fixture) kcat(stdin string, args ...string) string {
	f.T.Helper()
	cmd := exec.CommandContext(f.T.Context(), "kcat", append([]string{"-q", "-b", server(f.T, "")}, args...)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), os.Stderr
	out, err := cmd.Output()
	check(f.T, err)
	return string(out)
}

// consume returns each committed record of a topic in a kcat format.
func (f *fixture) consume(topic, format string) []string {
	lines := strings.Split(f.kcat("", "-C", "-e", "-t", topic, "-X", "isolation.level=read_committed", "-X", "fetch.wait.max.ms=5", "-f", format+`\n`), "\n")
	return lines[:len(lines)-1]
}

func (f *fixture) expect(format string, want ...string) {
	f.T.Helper()
	got := f.consume(f.topic, format)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		f.T.Fatalf("the topic holds %d records, want %d:\n%.2000s", len(got), len(want), cmp.Diff(want, got))
	}
}

// ids returns the committed IDs, and checks that each partition has them in source order.
func (f *fixture) ids() (ids []int64) {
	f.T.Helper()
	last := map[string]int64{}
	for _, line := range f.consume(f.topic, "%p %s") {
		partition, value, _ := strings.Cut(line, " ")
		var row struct{ ID int64 }
		check(f.T, json.Unmarshal([]byte(value), &row))
		if row.ID < last[partition] {
			f.T.Fatalf("partition %s has ID %d after %d", partition, row.ID, last[partition])
		}
		ids, last[partition] = append(ids, row.ID), row.ID
	}
	return ids
}

func (f *fixture) openTransactions() []string {
	listed, err := f.admin.ListTransactions(f.T.Context(), nil, []string{"Ongoing"})
	check(f.T, err)
	return slices.DeleteFunc(listed.TransactionalIDs(), func(id string) bool { return !strings.HasPrefix(id, f.topic) })
}

// assertExactlyOnce checks the generated rows, and that no transaction or spool file is left.
func (f *fixture) assertExactlyOnce() {
	f.T.Helper()
	ids := f.ids()
	slices.Sort(ids)
	if distinct := len(slices.Compact(ids)); len(ids) != f.rows || distinct != f.rows {
		f.T.Fatalf("%d records with %d IDs, want %d", len(ids), distinct, f.rows)
	}
	if open := f.openTransactions(); len(open) > 0 {
		f.T.Fatalf("open transactions: %v", open)
	}
	if left, _ := os.ReadDir(f.Path("state/.spool")); len(left) > 0 {
		f.T.Fatalf("the spool still holds %v", left)
	}
}

// proxied is a job of 3 checkpoints and about 5 transactions behind a proxy. The broker advertises
// only one proxy address, so such tests cannot run in parallel.
type proxied struct {
	*fixture
	proxy *tcpproxy.Proxy
}

func newProxied(t *testing.T) proxied {
	f := proxied{newFixture(t), tcpproxy.Start(t, server(t, "_PROXY"), server(t, "_PROXIED"))}
	f.broker, f.flags = f.proxy.Addr, []string{"--checkpoint-rows", "400"}
	f.Options["key"], f.Options["transaction_bytes"] = "user", "6000"
	f.generate(1000)
	return f
}

func (f proxied) oneTransaction() {
	f.Options["transaction"] = "run"
	delete(f.Options, "transaction_bytes")
}

// nth matches the nth request of the given types, or of any type if none is given.
func nth(n int, keys ...kmsg.Key) func([]byte) bool {
	var seen atomic.Int64
	return func(request []byte) bool {
		const keyAt, clientIDAt = 4, 14
		return len(request) > clientIDAt && bytes.HasPrefix(request[clientIDAt:], []byte("clinkctl")) &&
			(len(keys) == 0 || slices.Contains(keys, kmsg.Key(binary.BigEndian.Uint16(request[keyAt:])))) && seen.Add(1) == int64(n)
	}
}

// pauseAt starts the job and holds the matching request until release is called. release is nil if
// the job commits without sending it.
func (f proxied) pauseAt(match func([]byte) bool) (p *harness.Process, release func(tcpproxy.Action)) {
	var held atomic.Bool
	action := make(chan tcpproxy.Action, 1)
	f.T.Cleanup(func() { close(action) })
	f.proxy.Intercept(func(request []byte) tcpproxy.Action {
		if !match(request) {
			return tcpproxy.Forward
		}
		held.Store(true)
		return <-action
	})
	defer f.proxy.Intercept(nil)
	p = f.Start("clinkctl", f.command()...)
	f.T.Cleanup(func() {
		if f.T.Failed() {
			f.T.Logf("paused process:\n%s%s", p.Out.String(), p.Err.String())
		}
	})
	eventually(f.T, "the request is sent", func() bool { return held.Load() || strings.Contains(p.Out.String(), "exported ") })
	if !held.Load() {
		return p, nil
	}
	return p, func(a tcpproxy.Action) { action <- a }
}

// killAt kills the job at the matching request, applies action to that, and reports whether it did.
func (f proxied) killAt(match func([]byte) bool, action tcpproxy.Action) bool {
	p, release := f.pauseAt(match)
	if release != nil {
		_ = p.Cmd.Process.Kill() // the exit code tells
		defer release(action)
	}
	return f.Wait(p).Code == -1
}

// killInTransaction leaves the nth transaction open.
func (f proxied) killInTransaction(n int) {
	f.T.Helper()
	if !f.killAt(nth(n, kmsg.EndTxn), tcpproxy.DropRequest) {
		f.T.Fatalf("the job has fewer than %d transactions", n)
	}
}
