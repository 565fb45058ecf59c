//go:build integration

package pgsink

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/stage"
)

var familyAndLog = []string{"child replace", "parent replace", "log append"}

// loadedFamily returns a set whose run has been loaded, but not committed. Each table had the row 1.
func loadedFamily(t *testing.T) (*database, *tableSet, setRun) {
	t.Parallel()
	d := newSetDatabase(t, family)
	s := d.openSet(familyAndLog...)
	s.export(rows{1: 1}, rows{1: 0}, rows{1: 0})
	run := s.stage(rows{2: 2}, rows{2: 0}, rows{2: 0})
	d.check(s.load(run))
	return d, s, run
}

func (d *database) assertFamily(want string) {
	d.T.Helper()
	d.assertTables(want, "child", "parent", "log")
}

func TestSetCommitSurvivesLostConnection(t *testing.T) {
	t.Parallel()
	isCommit := func(request []byte) bool {
		return bytes.HasPrefix(request, []byte("Q")) && bytes.Contains(request, []byte("COMMIT\x00"))
	}
	for name, lose := range map[string]func(*database){
		"terminated":   (*database).disconnect,
		"request lost": func(d *database) { d.proxy.Once(tcpproxy.DropRequest, isCommit) },
		"reply lost":   func(d *database) { d.proxy.Once(tcpproxy.DropReply, isCommit) },
	} {
		t.Run(name, func(t *testing.T) {
			d, s, run := loadedFamily(t)
			lose(d)
			d.check(s.commit(run))
			d.assertFamily("2|2|1,2")
		})
	}
}

func TestSetIsReplayedOnceByTwoProcesses(t *testing.T) {
	d, s, run := loadedFamily(t)
	s.close()
	d.assertFamily("1|1|1")
	var both errgroup.Group
	for _, s := range []*tableSet{d.openSet(familyAndLog...), d.openSet(familyAndLog...)} {
		both.Go(func() error {
			for {
				if err := s.commit(run); !errors.Is(err, stage.ErrBusy) {
					return err
				}
			}
		})
	}
	d.check(both.Wait())
	d.assertFamily("2|2|1,2")
}

func TestSetWithLostSpoolCommitsNothing(t *testing.T) {
	d, s, run := loadedFamily(t)
	s.close()
	s = d.openSet(familyAndLog...)
	files, _ := filepath.Glob(d.Path("spool/*"))
	for _, file := range files {
		d.check(os.Rename(file, file+".away"))
		d.fails(s.commit(run), stage.ErrRestage)
		d.assertFamily("1|1|1")
		d.check(os.Rename(file+".away", file))
	}
	d.check(s.commit(run))
	d.assertFamily("2|2|1,2")
	if len(files) != 3 {
		t.Errorf("spool files: %q", files)
	}
}

func TestSetKeepsNewerRows(t *testing.T) {
	d, s, run := loadedFamily(t)
	s.close()
	s = d.openSet(familyAndLog...)
	appender := d.openSet("parent append")
	appender.export(rows{7: 0})
	d.fails(s.load(run), stage.ErrRefused, "the newer run")
	d.fails(s.commit(run), stage.ErrRejected, "has appended to")
	d.assertFamily("1|1,7|1")

	s.export(rows{3: 3}, rows{3: 0}, rows{3: 0})
	d.check(s.commit(run))
	d.assertFamily("3|3|1,2,3")
	s.assertState(run, 0, stage.Published)
}

func TestSetReplaysScopedReplace(t *testing.T) {
	t.Parallel()
	d := newSetDatabase(t, "CREATE TABLE a (id int, ref int); INSERT INTO a VALUES (1, 5), (2, 6)")
	s := d.openSet("a replace replace_where=ref=5")
	if err := s.load(s.stage(rows{3: 6})); err == nil {
		t.Error("a row outside the scope was loaded")
	}
	run := s.stage(rows{3: 5})
	d.check(s.load(run))
	d.disconnect()
	d.sql("INSERT INTO a VALUES (4, 5)")
	d.fails(s.commit(run), stage.ErrRejected, "have changed")
	d.sql("DELETE FROM a WHERE id = 4")
	d.check(s.commit(run))
	d.assertTables("2,3", "a")
}

func TestStalledSetReleasesItsLocks(t *testing.T) {
	t.Parallel()
	// The process stalls at the second text, once it has sent the first.
	lateID := string(binary.BigEndian.AppendUint32(nil, 424_242))
	for name, texts := range map[string][]string{"after the load": {"positions/", "-- ping"}, "in a COPY": {"COPY ", lateID}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newSetDatabase(t, family)
			const brief = " lock_timeout=300ms" // half of which is the limit for a stall
			stalled, other := d.openSet("child replace"+brief, "parent replace"+brief, "log append"+brief), *d
			other.proxy = tcpproxy.Start(t, "127.0.0.1:0", d.server)
			reached := make(chan struct{})
			wake := make(chan struct{})
			loaded := make(chan error, 1)
			match := after(texts...)
			d.proxy.Intercept(func(request []byte) tcpproxy.Action {
				if match(request) {
					close(reached)
					select {
					case <-wake:
					case <-t.Context().Done():
					}
				}
				return tcpproxy.Forward
			})
			large := rows{}
			for id := range int64(20_000) { // so that the rows do not arrive together with the statement
				large[410_000+id] = 0
			}
			run := stalled.stage(rows{}, large, rows{1: 0})
			go func() { loaded <- stalled.load(run) }()
			select {
			case <-reached:
			case <-time.After(harness.Timeout):
				t.Fatal("the request was not sent")
			}
			s := other.openSet("parent replace"+brief, "child replace"+brief)
			newer := s.stage(rows{2: 0}, rows{2: 2})
			harness.Eventually(t, func() (bool, string) {
				err := s.load(newer)
				if err != nil {
					d.fails(err, stage.ErrBusy)
				}
				return err == nil, "the tables are still locked"
			})
			d.check(s.commit(newer))
			close(wake)
			want := "2|2|"
			if <-loaded == nil {
				d.check(stalled.commit(run))
				d.assertFamily(want + "1")
			} else {
				d.assertFamily(want)
			}
		})
	}
}
