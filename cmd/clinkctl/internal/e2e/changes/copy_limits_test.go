//go:build integration

package changes

import (
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

const fiveMegabytes = `CREATE TABLE t (id int PRIMARY KEY, v text);
	INSERT INTO t SELECT i, repeat('x', 1000) FROM generate_series(1, 5000) i; ANALYZE t;`

func TestCopyThatExceedsAStep(t *testing.T) {
	t.Parallel()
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
	remedy := regexp.MustCompile(`use (--commit checkpoint) and (.*), or raise max_slot_wal_keep_size`).FindStringSubmatch(report.Out)
	if remedy == nil {
		t.Fatalf("no remedy in:\n%s", report.Out)
	}

	job = append(job, strings.Fields(remedy[1]+" "+remedy[2])...)
	r := j.Call(production.Wiring(), append([]string{"run"}, job...)...).Exits(0, "").Says("committed a step")
	if strings.Contains(r.Err, "must be repeated") {
		t.Errorf("the warning remains:\n%s", r.Err)
	}
}
