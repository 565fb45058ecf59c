package job_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/pipeline/job"
)

// templated is a job whose paths and columns have names in braces.
func templated(from, to string, vars m) m {
	return m{"vars": vars, "source": m{"path": from, "format": "csv", "columns": []any{m{"name": "day", "value": "{day}-{key}-{date:%Y}"}}},
		"sinks": []any{m{"to": to, "format": "csv"}}}
}

// TestNamesInPaths: what is known when the job is read is filled in; {run} and {date} stay, so that every run has one plan.
func TestNamesInPaths(t *testing.T) {
	env := world{links: map[string]string{"/data": "/mnt/data"}}.env("orders.yaml")
	for _, c := range []struct{ key, from, to, wantFrom, wantTo string }{
		{"k*[1]?", "/data/{key}/*.csv", "/out/{key}/", `/mnt/data/k\*\[1]\?/*.csv`, "/out/k*[1]?"},
		{"", "in/{day}.csv", "out/{job}-{day}", "/home/ann/in/monday.csv", "/home/ann/out/orders-monday"},
		{"", "in/{date}/a.csv", "mem://lake/{date:%Y%m}/{run}/", "/home/ann/in/{date}/a.csv", "mem://lake/{date:%Y%m}/{run}"},
		{"2026-11-30", "in/{date}/a.csv", "/out/{key}", "/home/ann/in/{date}/a.csv", "/out/2026-11-30"},
	} {
		env.Key = c.key
		j, problems := decode(t, templated(c.from, c.to, m{"day": "monday"}), at7(""), env)
		if problems != nil {
			t.Errorf("%s: %q", c.from, problems)
			continue
		}
		got := []string{j.Plan.Source.Path, j.Plan.Sinks[0].To, j.Plan.Columns[0].Value}
		if diff := cmp.Diff([]string{c.wantFrom, c.wantTo, "monday-{key}-{date:%Y}"}, got); diff != "" {
			t.Error(diff)
		}
	}
}

// TestValuesStayInTheirElement: nothing that stands for a name leads a path elsewhere.
func TestValuesStayInTheirElement(t *testing.T) {
	for _, value := range []string{"..", ".", "a/b", `a\b`, "../../etc"} {
		env := world{}.env("orders.yaml")
		env.Key = value
		_, problems := decode(t, templated("in/{key}/a.csv", "out/{v}", m{"v": value, "day": "x"}), at7("nowhere"), env)
		if len(problems) != 2 || !strings.Contains(problems[0], "source.path: uses {key}, which is ") || !strings.Contains(problems[1], "sinks.0.to: uses {v}, which is ") {
			t.Errorf("%q: %q", value, problems)
		}
	}
}

// TestNamesProblems is of names that cannot stand where they do.
func TestNamesProblems(t *testing.T) {
	for name, c := range map[string]struct {
		file, key, from, to, want string
	}{
		"a key and a run's place":  {"a.yaml", "k", "in.csv", "out/{run}", "sinks.0.to: out/{run} changes with every run"},
		"a key and a date":         {"a.yaml", "k", "in.csv", "out/{date:%Y}", "sinks.0.to: out/{date:%Y} changes with every run"},
		"no name":                  {"", "", "in.csv", "out/{job}", "sinks.0.to: uses {job}, which requires --name"},
		"the source's folder":      {"a.yaml", "", "in/{date}/*.csv", "in/2026-11-30", "source.path: can match output files"},
		"the source's folder, too": {"a.yaml", "", "in/2026-*/*.csv", "in/{date}", "source.path: can match output files"},
	} {
		env := world{}.env(c.file)
		env.Key = c.key
		settings := templated(c.from, c.to, m{"day": "x"})
		_, problems := decode(t, settings, at7("nowhere"), env)
		if len(problems) != 1 || !strings.Contains(problems[0], c.want) {
			t.Errorf("%s: %q", name, problems)
		}
	}
}

// TestDefaultNameIsOfTheTemplate: a job without a name is one job, whatever its key; read for its name alone it needs none.
func TestDefaultNameIsOfTheTemplate(t *testing.T) {
	env := world{links: map[string]string{"/data": "/mnt/data"}}.env("")
	var names []string
	for _, key := range []string{"1", "2", ""} {
		env.Key, env.Loose = key, key == ""
		j, err := job.Decode(templated("/data/{key}/a.csv", "/data/out/{key}/", m{"day": "x"}), at7(""), env)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, j.Plan.Name+" "+j.Plan.Origin)
	}
	if len(slices.Compact(names)) != 1 {
		t.Errorf("%q", names)
	}
}
