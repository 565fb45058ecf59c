package job_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// TestOneFile: what a name says of one file, and what remains a folder.
func TestOneFile(t *testing.T) {
	w := world{folders: []string{"/home/ann/lake.csv"}, links: map[string]string{"/link": "/srv", "/srv/partner/now.csv": "/elsewhere/x.csv"}}
	gzip := m{"compression": "gzip"}
	for _, c := range []struct {
		sink  m
		want  plan.Sink
		place stage.Place
	}{
		{m{"to": "out/orders.csv"}, plan.Sink{To: "/home/ann/out/orders.csv", File: true, Replace: "ours", Format: "lines", Ext: "csv"},
			stage.Place{To: "/home/ann/out", File: "orders.csv", Ours: true}},
		{m{"to": "/link/partner/orders.csv.gz"}, plan.Sink{To: "/srv/partner/orders.csv.gz", File: true, Replace: "ours", Format: "lines", Ext: "csv.gz", Options: gzip},
			stage.Place{To: "/srv/partner", File: "orders.csv.gz", Ours: true}},
		{m{"to": "/srv/partner/now.csv", "replace": "ours"}, plan.Sink{To: "/srv/partner/now.csv", File: true, Replace: "ours", Format: "lines", Ext: "csv"},
			stage.Place{To: "/srv/partner", File: "now.csv", Ours: true}},
		{m{"to": "/orders.ndjson", "replace": "never"}, plan.Sink{To: "/orders.ndjson", File: true, Format: "ndjson", Ext: "ndjson"}, stage.Place{To: "/", File: "orders.ndjson"}},
		{m{"to": "mem://lake/a/orders-{date:%Y}.csv"}, plan.Sink{To: "mem://lake/a/orders-{date:%Y}.csv", File: true, Format: "lines", Ext: "csv"},
			stage.Place{To: "mem://lake/a", File: "orders-{date:%Y}.csv"}},
		{m{"to": "out/orders.csv/"}, plan.Sink{To: "/home/ann/out/orders.csv", Format: "lines", Ext: "csv"}, stage.Place{To: "/home/ann/out/orders.csv"}},
		{m{"to": "lake.csv"}, plan.Sink{To: "/home/ann/lake.csv", Format: "lines", Ext: "csv"}, stage.Place{To: "/home/ann/lake.csv"}},
		{m{"to": "mem://lake.csv"}, plan.Sink{To: "mem://lake.csv", Format: "lines", Ext: "csv"}, stage.Place{To: "mem://lake.csv"}},
	} {
		j, problems := decode(t, m{"source": m{"path": "in/*.csv"}, "sinks": []any{c.sink}}, at7(""), w.env("orders.yaml"))
		if problems != nil {
			t.Errorf("%v: %q", c.sink, problems)
			continue
		}
		got := j.Plan.Sinks[0]
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%v: %s", c.sink, diff)
		}
		if diff := cmp.Diff(c.place, stage.Place{To: got.Place().To, File: got.Place().File, Ours: got.Place().Ours}); diff != "" {
			t.Errorf("%v: %s", c.sink, diff)
		}
		if uncut := j.Plan.Checkpoint == (plan.Checkpoint{}); uncut != c.want.File || j.Plan.Subtasks != 1 {
			t.Errorf("%v: %+v, %d subtasks", c.sink, j.Plan.Checkpoint, j.Plan.Subtasks)
		}
	}
}

// TestOneFileProblems is of what does not go with one file.
func TestOneFileProblems(t *testing.T) {
	more := "cannot be used with the single-file destination /home/ann/o.csv; remove it or export to a directory"
	for name, c := range map[string]struct {
		set  m
		sink m
		want []string
	}{
		"subtasks":            {m{"subtasks": 2}, m{"to": "o.csv"}, []string{"subtasks: " + more}},
		"checkpoints":         {m{"checkpoint": m{"bytes": "1GiB", "rows": 5}}, m{"to": "o.csv"}, []string{"checkpoint.bytes: " + more, "checkpoint.rows: " + more}},
		"the source":          {nil, m{"to": "in/o.csv"}, []string{"source.path: can match the file of sinks.0.to, which this job writes"}},
		"its compressed":      {nil, m{"to": "o.csv", "csv": m{"compression": "gzip"}}, []string{"sinks.0.to: the extension implies compression none but the setting is gzip"}},
		"bzip2":               {nil, m{"to": "o.csv.bz2"}, []string{"sinks.0.csv: compression: bzip2 is read-only"}},
		"no comparison":       {nil, m{"to": "mem://a/o.csv", "replace": "ours"}, []string{"sinks.0.replace: is not supported on mem://: it forgets; use one file name per key"}},
		"parts":               {nil, m{"to": "o.csv", "max_file_bytes": "1GiB"}, []string{"sinks.0.max_file_bytes: cannot be used with the single-file destination o.csv"}},
		"a set":               {nil, m{"to": "o.csv", "layout": "dir"}, []string{"sinks.0.layout: dir cannot be used with the single-file destination o.csv"}},
		"manifests elsewhere": {nil, m{"to": "o.csv", "replace": "ours", "manifest_to": "m"}, []string{"sinks.0.manifest_to: cannot be used with replace: ours"}},
		"one folder":          {m{"sinks": []any{m{"to": "out/a.csv"}, m{"to": "out/b.csv"}}}, nil, []string{"sinks.1.to: is the same destination as sinks.0.to"}},
	} {
		env := world{}.env("orders.yaml")
		env.Backends[1].Keeps = "it forgets"
		settings := m{"source": m{"path": "in/*.csv"}, "sinks": []any{c.sink}}
		for k, v := range c.set {
			settings[k] = v
		}
		_, problems := decode(t, settings, at7("nowhere"), env)
		ok := len(problems) == len(c.want)
		for i := range c.want {
			ok = ok && strings.HasPrefix(problems[i], "orders.yaml: "+c.want[i])
		}
		if !ok {
			t.Errorf("%s: %q", name, problems)
		}
	}
}
