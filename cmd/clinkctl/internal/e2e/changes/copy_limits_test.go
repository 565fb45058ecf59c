//go:build integration && unix

package changes_test

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const fiveMegabytes = `CREATE TABLE t (id int PRIMARY KEY, v text);
	INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 5000) i; ANALYZE t;`

func TestCopyThatExceedsAStep(t *testing.T) {
	j := newJob(t, fiveMegabytes, toMirror)

	const warning = "starts over if it is interrupted"
	if r := j.run("--step-bytes", "2MiB").Exits(0, ""); strings.Count(r.Err, warning) != 1 {
		t.Errorf("expected one warning:\n%s", r.Err)
	}
}

func TestCopyThatExceedsTheSlotLimit(t *testing.T) {
	t.Parallel()
	j := newJobOn(t, newServer(t, "max_slot_wal_keep_size = 4MB").host, fiveMegabytes, toMirror)
	job := []string{"--name", "shop", "--from", "env:SOURCE", "--to", "env:MIRROR", "--mirror"}

	report := j.Call(production.Wiring(), append([]string{"doctor"}, job...)...).Exits(0, "")
	remedy := regexp.MustCompile(`use (.*), or raise max_slot_wal_keep_size`).FindStringSubmatch(report.Out)
	if remedy == nil {
		t.Fatalf("no remedy in:\n%s", report.Out)
	}

	job = append(job, strings.Fields(remedy[1])...)
	r := j.Call(production.Wiring(), append([]string{"run"}, job...)...).Exits(0, "").Says("committed a step")
	if strings.Contains(r.Err, "must be repeated") {
		t.Errorf("the warning remains:\n%s", r.Err)
	}
}

func TestCopyKeepsOnlyTheTimeLimitOfItsURL(t *testing.T) {
	t.Parallel()
	for parameter, want := range map[string]bool{"application_name=x": true, "options=-c%20statement_timeout=1h": false} {
		j := newJobOn(t, os.Getenv("CLINKCTL_TEST_POSTGRES"), plain, toMirror)
		proxy := tcpproxy.Start(t, "127.0.0.1:0", j.source.host)
		url, _, _ := strings.Cut(database{t, proxy.Addr, j.source.name}.url("clink"), "?")
		j.Env["SOURCE"] = url + "?sslmode=disable&" + parameter

		var lifted atomic.Bool
		proxy.Intercept(func(request []byte) tcpproxy.Action {
			if bytes.Contains(request, []byte("REPEATABLE READ")) && bytes.Contains(request, []byte("statement_timeout = 0")) {
				lifted.Store(true)
			}
			return tcpproxy.Forward
		})

		j.run().Exits(0, "")
		if lifted.Load() != want {
			t.Errorf("with %s, the snapshot lifts the limit: %t", parameter, !want)
		}
	}
}
