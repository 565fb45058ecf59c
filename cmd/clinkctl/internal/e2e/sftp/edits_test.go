//go:build integration

package sftp_test

import (
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestIncrementalJobStopsWithoutItsRecords(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "", true)
	p.WriteFile("job.yaml", strings.Replace(p.ReadFile("job.yaml"), p.JobLines[0], "incremental: files", 1))
	run := func() harness.Result { return p.call("run", p.job) }
	run().Exits(0, "")
	must(t, os.Rename(p.Path("records"), p.Path("unmounted")))
	for range 2 {
		run().Exits(4, "").Says("Nothing was delivered", "position "+p.job+" --move-to beginning --yes")
	}
	p.assertRows(1)
	p.call("position", p.job, "--move-to", "beginning", "--yes").Exits(0, "")
	run().Exits(0, "")
	p.assertRows(2)
}

func TestAnotherNameOfTheInbox(t *testing.T) {
	for _, absoluteFirst := range []bool{false, true} {
		p := newPartner(t, "INBOX", "orders-{key}.csv", true)
		urls := []string{p.URL, strings.Split(p.URL, "/~/")[0] + p.Local}
		if absoluteFirst {
			urls[0], urls[1] = urls[1], urls[0]
		}
		run := func(url string) harness.Result {
			p.URL = url
			p.writeJob("orders-{key}.csv")
			defer p.LoseState()
			defer p.collect()
			return p.run("1")
		}
		run(urls[0]).Exits(0, "")
		for range 2 {
			run(urls[1]).Exits(64, "").Says("write it as " + urls[0])
		}
		run(urls[0]).Exits(0, "").Prints("already exported")
		p.assertRows(1)
	}
}

func TestUnsafeOptions(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "", true)
	p.run("1", "--set", "sinks.0.sftp.metadata_to=records").Exits(64, "").Says("is relative")
	p.run("1", "--set", "sinks.0.sftp.temp_name=*.csv").Exits(64, "").Says("looks like a finished file")
	p.run("1", "--partition-by", "id").Exits(64, "").Says("forbids directories")
	if len(p.Files("")) > 0 {
		t.Errorf("the inbox has %q", p.leftovers())
	}
}

func TestRejectedLoginIsNotRepeated(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "RCLONE", "{key}.csv", true)
	proxy, connections := countConnections(t, os.Getenv("CLINKCTL_TEST_SFTP_RCLONE"))
	p.URL = strings.Replace(p.URL, os.Getenv("CLINKCTL_TEST_SFTP_RCLONE"), proxy, 1)
	p.WriteFile("password", "wrong")
	p.Options["password"] = "file:" + p.Path("password")
	delete(p.Options, "key_file")
	p.writeJob("{key}.csv")
	r := p.call("run", p.job, "--keys", "a,b,c").Says("rejected the login")
	if r.Code != 1 || connections.Load() != 1 {
		t.Errorf("exit %d after %d logins: %s", r.Code, connections.Load(), r.Err)
	}
}

// countConnections forwards connections to USER@HOST:PORT, and returns its own address in that form.
func countConnections(t *testing.T, account string) (string, *atomic.Int32) {
	user, server, _ := strings.Cut(account, "@")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	count := new(atomic.Int32)
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			count.Add(1)
			if upstream, err := net.DialTimeout("tcp", server, time.Minute); err == nil {
				go func() { _, _ = io.Copy(upstream, client); _ = upstream.Close() }()
				go func() { _, _ = io.Copy(client, upstream); _ = client.Close() }()
			}
		}
	}()
	return user + "@" + listener.Addr().String(), count
}

func TestAbandonFromSinkWithKeyInTheName(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "orders-{key}.csv", true)
	staged := func() string {
		return regexp.MustCompile(`sub\d+-(\w+)-`).FindString(strings.Join(p.leftovers(), " "))
	}
	for at := 1; staged() == ""; at++ {
		p.Env["KILL_AT"], p.Env["KILL_SENDS"] = strconv.Itoa(at), "true"
		if r := p.Wait(p.Start("clinkctl-victim", "run", p.job, "--key", "k")); r.Code != -1 {
			t.Fatalf("no kill has left a staged file: exit %d: %s", r.Code, r.Err)
		}
		p.LoseState()
	}
	p.call("abandon", "--from-sink", p.job, strings.Split(staged(), "-")[1]).Exits(0, "")
	if staged() != "" {
		t.Errorf("the inbox still has %q", p.leftovers())
	}
}

func TestSourceDirectoryDisappears(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "", false)
	p.writeCollector(p.URL + "/outbox/*.csv")
	run := func() harness.Result { return p.call("run", p.job, "--incremental", "files") }
	p.Write("outbox/a.csv", harness.Header+"1,a\n")
	run().Exits(0, "")
	must(t, os.Rename(p.Local+"/outbox", p.Local+"/moved"))
	run().Exits(1, "").Says("does not exist")
	p.Mkdir("outbox")
	run().Exits(0, "")
}
