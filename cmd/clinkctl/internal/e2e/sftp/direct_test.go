//go:build integration

package sftp_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

func newUploader(t *testing.T, server, to, upload string) *partner {
	p := newPartner(t, server, to, true)
	p.Options["upload"] = upload
	p.writeJob(to)
	return p
}

func (p *partner) spools() []string {
	names, err := filepath.Glob(p.Path("records/~/*/*.spool"))
	must(p.T, err)
	return names
}

// killAt runs an export that dies at one of the harness's faults.
func (p *partner) killAt(fault, key string, flags ...string) {
	p.T.Helper()
	p.Env["FAULTS"] = fault
	p.Wait(p.Start("clinkctl-faulty", append([]string{"run", p.job, "--key", key}, flags...)...)).Exits(-1, "")
}

func TestDirectUpload(t *testing.T) {
	const guarantee = "exactly_once barring collection of an unfinished upload and concurrent runs"
	for server, to := range map[string]string{"PUTONLY": "", "BLIND": "{key}.csv", "DROPBOX": "{key}.csv", "PROFTPD": ""} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			p := newUploader(t, server, to, "direct")
			p.call("doctor", p.job, "--key", "1").Exits(0, "").Prints(guarantee)
			p.run("1", "--set", "guarantee=exactly_once").Exits(64, "").Says(guarantee)
			p.run("1", "--expect-rows", "999999").Says("999")
			p.assertInbox()
			for _, key := range []string{"1", "2", "1"} {
				p.run(key, "--marker", "READY", "--verbose", "--set", "on_existing=add").Exits(0, "").Prints(guarantee)
				p.LoseState()
			}
			p.assertRows(2)
			if !p.has("READY") || len(p.spools()) > 0 {
				t.Errorf("no marker, or the spool files %q", p.spools())
			}
			p.assertInbox()
		})
	}
}

func TestDirectUploadSpoolsRemotely(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "inbox/", false)
	direct := []string{"--set", "sinks.0.sftp.upload=direct", "--partition-by", "id"}
	p.WriteFile("orders.csv", "id,name\n1,a\n2,b\n")
	p.run("1", direct...).Exits(64, "").Says("requires metadata_to")
	p.run("1", append(direct, "--set", "sinks.0.metadata_to="+p.URL+"/records")...).Exits(0, "")
	if len(p.Files("inbox/id=2")) != 1 || len(p.Files("inbox")) != 2 || strings.Contains(fmt.Sprint(p.leftovers()), ".spool") {
		t.Errorf("the server has %q", p.leftovers())
	}
}

func TestServerWithoutStat(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "BLIND", "orders.csv", true)
	p.run("1").Exits(1, "").Says("whether a file exists", "sftp.upload=direct")
	p.assertInbox()

	p.Write("orders.csv", "theirs")
	must(t, os.Chmod(p.Local+"/orders.csv", 0o666))
	direct := []string{"--set", "sinks.0.sftp.upload=direct", "--commit-wait", "1ms"}
	p.run("1", direct...).Says("the name is allowed and free")
	p.assertFile("orders.csv", "theirs")
	must(t, os.Remove(p.Local+"/orders.csv"))
	p.run("1", direct...).Exits(0, "")
	p.assertRows(1)
}

func TestDamagedSpoolIsRebuilt(t *testing.T) {
	t.Parallel()
	p := newUploader(t, "PUTONLY", "orders.csv", "direct")
	p.killAt("publish[sftp:]=kill", "1")
	p.assertInbox()
	must(t, os.Truncate(p.spools()[0], 10))
	p.run("1").Exits(0, "")
	p.assertRows(1)
	if len(p.spools()) > 0 {
		t.Errorf("the spool files %q remain", p.spools())
	}
}

// It kills the second night's export at each modification. Whoever collects a partial file discards it.
func TestKillFixedName(t *testing.T) {
	for _, mode := range []string{"OPENSSH rename", "NOPOSIX rename", "PROFTPD rename", "PUTONLY direct", "PROFTPD direct"} {
		for _, collects := range []bool{false, true} {
			t.Run(fmt.Sprint(mode, " ", collects), func(t *testing.T) {
				t.Parallel()
				server, upload, _ := strings.Cut(mode, " ")
				secondNight := func() *partner {
					p := newUploader(t, server, "stock.csv", upload)
					p.run("1").Exits(0, "")
					p.WriteSource(300, 300, 1000)
					return p
				}
				var n atomic.Int64
				p := secondNight()
				p.Call(intercepting(func(r sftptest.Request, send func() error) error {
					if r.Modifies() {
						n.Add(1)
					}
					return send()
				}), "run", p.job, "--key", "2", "--replace", "ours").Exits(0, "")
				for i := range 2 * int(n.Load()) {
					p := secondNight()
					p.Env["KILL_AT"], p.Env["KILL_SENDS"] = strconv.Itoa(1+i/2), fmt.Sprint(i%2 == 1)
					p.Wait(p.Start("clinkctl-victim", "run", p.job, "--key", "2", "--replace", "ours")).Exits(-1, "")
					if i%3 == 0 {
						p.LoseState()
					}
					p.recoverStock(collects)
				}
				t.Logf("%d kills", 2*n.Load())
			})
		}
	}
}

func (p *partner) recoverStock(collects bool) {
	copies := func() (n int) {
		p.collect()
		for _, content := range p.collected["stock.csv"] {
			if content == p.ReadFile("orders.csv") {
				n++
			}
		}
		return n
	}
	if collects {
		p.collect()
	}
	r := p.run("2", "--replace", "ours")
	if r.Code == 4 && collects {
		run := strings.Split(lostFile.FindStringSubmatch(r.Says("ask the receiver").Err)[1], "-")[1]
		if copies() > 0 {
			r = p.call("resolve", run, "--all", "--as", "published", "--reason", "the partner has it")
		} else {
			r = p.call("resume", run, "--rebuild")
		}
	}
	r.Exits(0, "")
	if copies() != 1 || len(p.spools()) > 0 {
		p.T.Errorf("killed at %s: %d copies, spool files %q", p.Env["KILL_AT"], copies(), p.spools())
	}
}

func TestBrokenDirectUpload(t *testing.T) {
	for _, receiver := range []string{"waits", "collects", "overwrites"} {
		t.Run(receiver, func(t *testing.T) {
			t.Parallel()
			p := newUploader(t, "PUTONLY", "orders.csv", "direct")
			var broken atomic.Bool
			r := p.Call(intercepting(func(r sftptest.Request, send func() error) error {
				if !r.Writes() || broken.Swap(true) {
					return send()
				}
				switch p.Write("orders.csv", harness.Header); receiver {
				case "collects":
					p.collect()
				case "overwrites":
					p.Write("orders.csv", "theirs")
				}
				return errDropped
			}), "run", p.job, "--key", "1")
			switch receiver {
			case "collects":
				r.Exits(4, "").Says("was interrupted", "resume "+p.Token()+" --rebuild")
				p.assertInbox()
				r = p.call("resume", p.Token(), "--rebuild")
			case "overwrites":
				r.Says("is another file")
				if r.Code != 4 {
					t.Errorf("exit %d, want 4", r.Code)
				}
				p.assertFile("orders.csv", "theirs")
				must(t, os.Remove(p.Local+"/orders.csv"))
				r = p.call("resume", p.Token(), "--rebuild")
			}
			r.Exits(0, "")
			p.assertRows(1)
		})
	}
}

func TestTemplatedNamesNeedNoListing(t *testing.T) {
	for server, upload := range map[string]string{"BLIND": "direct", "PROFTPD": "direct", "DROPBOX": "rename"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			p := newUploader(t, server, "", upload)
			p.WriteFile("job.yaml", strings.Replace(p.ReadFile("job.yaml"), p.JobLines[0], "", 1))
			names := []string{"--format", "csv", "--set", "sinks.0.file_name=O_{part}.dat", "--marker", "O_{part}.done", "--set", "on_existing=add"}
			for i, fault := range []string{"kill", "kill-after"} {
				part := strconv.Itoa(i + 1)
				p.killAt("publish[sftp:]="+fault, part, names...)
				p.LoseState()
				if p.has("O_" + part + ".done") {
					t.Error("the trigger came too early")
				}
				p.run(part, names...).Exits(0, "")
				if !p.has("O_"+part+".dat") || !p.has("O_"+part+".done") {
					t.Errorf("the partner has %q", p.collected)
				}
			}
			p.assertRows(2)
		})
	}
}
