//go:build integration

package sftp_test

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

func TestInboxSeesOnlyTemporaryNamesAndTheFile(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "orders-{key}.csv", false)
	p.run("1").Exits(1, "").Says("sftp.metadata_to")

	p.Options["metadata_to"], p.Options["temp_name"] = p.Path("records"), ".*.part"
	p.writeJob("orders-{key}.csv")
	named, allowed := regexp.MustCompile(regexp.QuoteMeta(p.URL[strings.LastIndex(p.URL, "/")+1:])+`/([\w.-]+)`), regexp.MustCompile(`^(\..*\.part|orders-\d\.csv)$`)
	watched := intercepting(func(r sftptest.Request, send func() error) error {
		for _, m := range named.FindAllStringSubmatch(string(r), -1) {
			if creates := r[4] == 3; (creates || r.Modifies()) && !allowed.MatchString(m[1]) {
				t.Errorf("request %d names %s", r[4], m[1])
			}
		}
		p.collect() // before the sink can look at the file
		return send()
	})
	p.Call(watched, "doctor", p.job, "--key", "1").Exits(0, "")
	for _, key := range []string{"1", "2", "1"} {
		p.Call(watched, "run", p.job, "--key", key, "--verbose").Exits(0, "").Prints("guarantee: exactly_once\n")
	}
	var report struct {
		Results []struct{ Manifests []string }
	}
	if err := json.Unmarshal([]byte(p.Call(watched, "run", p.job, "--key", "1", "--json").Out), &report); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(report.Results[0].Manifests[0]); err != nil {
		t.Errorf("the result does not name the manifest below metadata_to: %v", err)
	}
	p.LoseState()
	p.run("2").Exits(0, "").Prints("already exported")
	p.call("history", p.job).Exits(0, "").Prints("orders")
	p.call("gc", p.job, "--yes").Exits(0, "")
	p.assertRows(2)
	if len(p.Files("")) > 0 {
		t.Errorf("the inbox still has %q", p.leftovers())
	}
}

func TestMarkerReachesTheInbox(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "", true)
	p.run("1", "--marker", "READY").Exits(0, "")
	p.Verify(p.job, "--deep")
	p.assertRows(1)
	if !p.has("READY") {
		t.Error("the partner has no marker")
	}
}

func TestRecordsBelongToOneAccount(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "orders-{key}.csv", true)
	p.run("1").Exits(0, "")
	p.LoseState()
	p.URL = strings.Replace(p.URL, os.Getenv("CLINKCTL_TEST_SFTP_OPENSSH"), os.Getenv("CLINKCTL_TEST_SFTP_INBOX"), 1)
	p.writeJob("orders-{key}.csv")
	note := regexp.MustCompile(`only the address has changed, delete (\S+)`).FindStringSubmatch(p.run("1").Exits(64, "").Err)
	must(t, os.Remove(note[1]))
	p.run("1").Exits(0, "").Prints("already exported")
	p.assertRows(1)
}

func TestMetadataToDoesNotHideEarlierRecords(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "orders-{key}.csv", false)
	p.run("1").Exits(0, "")
	p.collect()
	p.LoseState()
	p.run("1", "--set", "sinks.0.sftp.metadata_to="+p.Path("records")).Exits(64, "").Says("commit records of its own")
	p.run("1").Exits(0, "").Prints("already exported")
	p.assertRows(1)
}

func TestUncollectedFileIsKept(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "RCLONE", "orders.csv", true)
	p.run("1").Exits(0, "")
	p.run("2").Exits(64, "").Says("already exists")
	p.collect()
	p.run("2").Exits(0, "")
	p.assertRows(2)
}

func TestWeakServers(t *testing.T) {
	const powerLoss = "exactly_once barring power loss at the server"
	for i, test := range []struct {
		server, to         string
		elsewhere          bool
		guarantee, warning string
		leftovers          int
	}{
		{"RCLONE", "", false, powerLoss + " and concurrent runs", "overwrites on rename", 0},
		{"RCLONE", "{key}.csv", true, powerLoss + " and concurrent runs", "cannot sync", 0},
		{"DROPBOX", "{key}.csv", true, powerLoss, "forbids deleting", 1},
	} {
		t.Run(fmt.Sprint(test.server, " ", i), func(t *testing.T) {
			t.Parallel()
			p := newPartner(t, test.server, test.to, test.elsewhere)
			p.run("1", "--set", "guarantee=exactly_once").Exits(64, "").Says(test.guarantee)
			for _, key := range []string{"1", "2"} {
				p.run(key, "--verbose", "--set", "on_existing=add").Exits(0, "").Prints("guarantee: " + test.guarantee + "\n").Says(test.warning)
			}
			p.assertRows(2)
			if len(p.leftovers()) != test.leftovers {
				t.Errorf("the inbox still has %q", p.leftovers())
			}
			p.call("doctor", p.job, "--key", "3", "--set", "on_existing=add").Exits(0, "").Prints(test.guarantee+"\n", test.warning)
		})
	}
}

func TestUnusableServers(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "NORENAME", "orders.csv", true)
	p.run("1").Exits(64, "").Says("forbids renaming")
	if len(p.Files("")) > 0 {
		t.Errorf("the inbox has %q", p.leftovers())
	}
	newPartner(t, "DROPBOX", "", true).run("1").Exits(64, "").Says("forbids listing")

	p = newPartner(t, "OPENSSH", "orders.csv", true)
	greedy := intercepting(func(r sftptest.Request, send func() error) error {
		if stats := r[4] == 17; stats {
			for name := range p.Files("") {
				_ = os.Remove(p.Local + "/" + name)
			}
		}
		return send()
	})
	p.Call(greedy, "run", p.job).Exits(64, "").Says("sftp.temp_name")
}

func TestProbeRemovesOldLeftovers(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "orders.csv", true)
	names := []string{".clinkctl-00000000000000aa.tmp", ".theirs.tmp", ".clinkctl-00000000000000bb.tmp"}
	for i, name := range names {
		p.Write(name, "")
		if i < 2 {
			must(t, os.Chtimes(p.Local+"/"+name, time.Time{}, time.Now().Add(-2*time.Hour)))
		}
	}
	p.run("1").Exits(0, "")
	if want := []string{names[2], names[1], "orders.csv"}; !slices.Equal(p.leftovers(), want) {
		t.Errorf("the inbox has %q, want %q", p.leftovers(), want)
	}
}

func TestManyTables(t *testing.T) {
	for _, elsewhere := range []bool{false, true} {
		t.Run(fmt.Sprint("metadata_to ", elsewhere), func(t *testing.T) {
			t.Parallel()
			p := newPartner(t, "OPENSSH", "", elsewhere)
			p.ExportShop(harness.TableStore{To: p.URL, Files: func() map[string][]byte { return p.Files("") },
				Call: func(command string, flags ...string) harness.Result {
					args := []string{command}
					for name, value := range p.Options {
						args = append(args, "--set", "sinks.0.sftp."+name+"="+value)
					}
					return p.call(append(args, flags...)...)
				}})
		})
	}
}
