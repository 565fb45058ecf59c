package job_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// sinkWith is a good job whose sink has some more settings.
func sinkWith(set m) m {
	settings := good()
	for k, v := range set {
		settings["sinks"].([]any)[0].(m)[k] = v
	}
	return settings
}

func TestSets(t *testing.T) {
	p := decodePlan(t, sinkWith(m{"layout": "dir", "marker": "_SUCCESS"}))
	want := []plan.Sink{{To: "/home/ann/out", Format: "ndjson", Ext: "ndjson", Layout: plan.LayoutDir, Marker: "_SUCCESS"}}
	if diff := cmp.Diff(want, p.Sinks); diff != "" {
		t.Error(diff)
	}
	p = decodePlan(t, sinkWith(m{"layout": "files", "manifest_to": "mem://lake/manifests"}))
	want = []plan.Sink{{To: "/home/ann/out", Format: "ndjson", Ext: "ndjson", ManifestTo: &plan.Location{To: "mem://lake/manifests"}}}
	if diff := cmp.Diff(want, p.Sinks); diff != "" {
		t.Error(diff)
	}
}

// TestSetsChangeDigest: what is asked for is part of the plan, and what is not asked for is not.
func TestSetsChangeDigest(t *testing.T) {
	seen := map[string]int{}
	for i, set := range []m{{}, {"layout": "dir"}, {"marker": "done"}, {"manifest_to": "m"}, {"manifest_to": "n"}, {"layout": "files"}} {
		digest, err := decodePlan(t, sinkWith(set)).Digest()
		if err != nil {
			t.Fatal(err)
		}
		if other, ok := seen[digest]; ok != (i == 5) || ok && other != 0 {
			t.Errorf("%v has the digest of job %d", set, other)
		}
		seen[digest] = i
	}
}

func TestSetsProblems(t *testing.T) {
	for name, c := range map[string]struct {
		set  m
		want string
	}{
		"no layout":           {m{"layout": "tree"}, `sinks.0.layout: must be files, dir or file, got "tree"`},
		"marker in a folder":  {m{"marker": "a/b"}, `sinks.0.marker: invalid file name "a/b"`},
		"marker of ours":      {m{"marker": "_manifest-20261130t013000z7f3a9c1e.json"}, "sinks.0.marker: \"_manifest-20261130t013000z7f3a9c1e.json\" is reserved by clinkctl"},
		"marker like data":    {m{"marker": "done.ndjson"}, `sinks.0.marker: "done.ndjson" has the extension of the output files`},
		"hidden marker":       {m{"marker": ".clinkctl"}, `sinks.0.marker: ".clinkctl" is reserved by clinkctl`},
		"manifest at home":    {m{"manifest_to": "out"}, "sinks.0.manifest_to: /home/ann/out also receives the manifest of sinks.0"},
		"manifest of a set":   {m{"layout": "dir", "manifest_to": "m"}, "sinks.0.manifest_to: cannot be used with layout: dir"},
		"manifest to nowhere": {m{"manifest_to": "ftp://x"}, "sinks.0.manifest_to: unsupported backend scheme ftp://"},
	} {
		_, problems := decode(t, sinkWith(c.set), at7("nowhere"), world{}.env("orders.yaml"))
		if len(problems) != 1 || !strings.HasPrefix(problems[0], "orders.yaml: "+c.want) {
			t.Errorf("%s: %q, want %s", name, problems, c.want)
		}
	}
	inside := sinkWith(m{"layout": "dir"})
	inside["on_bad_row"], inside["rejects_to"] = "reject", "bad"
	inside["sinks"] = append(inside["sinks"].([]any), m{"to": "out/more", "format": "ndjson"})
	if _, problems := decode(t, inside, at7("nowhere"), world{}.env("orders.yaml")); len(problems) != 1 || !strings.Contains(problems[0], "also writes other files inside it") {
		t.Errorf("a sink inside a set: %q", problems)
	}
}
