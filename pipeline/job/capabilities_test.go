package job_test

import (
	"io/fs"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// decodeWith decodes a job that reads a table through a connector, with more settings at its top and in its source.
func decodeWith(name string, declared *plan.Capabilities, top, from map[string]any) (*job.Job, error) {
	resolve := func(url, _ string) (string, error) { return url, nil }
	env := job.Env{
		Now:        time.Now,
		Kinds:      []format.Kind{parquet.Kind()},
		Backends:   []stage.Backend{{}},
		Getwd:      func() (string, error) { return "/", nil },
		Real:       func(name string) (string, error) { return name, nil },
		Stat:       func(string) (vfs.Info, error) { return vfs.Info{}, fs.ErrNotExist },
		Connectors: []source.Connector{{Name: name, Schemes: []string{"db"}, Resolve: resolve, Capabilities: declared}},
	}

	section := map[string]any{"path": "db://host/shop", "table": "orders"}
	maps.Copy(section, from)
	settings := map[string]any{"source": section, "sinks": []any{map[string]any{"to": "out"}}}
	maps.Copy(settings, top)
	return job.Decode(settings, func(string) job.Place { return job.Place{} }, env)
}

func TestSettingsFollowTheConnectorsCapabilities(t *testing.T) {
	type settings = map[string]any
	for _, c := range []struct {
		top, from settings
		needs     plan.Capabilities
		implied   string // the names that have the capability without declaring it
	}{
		{settings{"incremental": "changes"}, nil, plan.Capabilities{ChangeLog: true}, "postgres mysql"},
		{settings{"incremental": "changes", "create_slot": true}, nil, plan.Capabilities{ChangeLog: true, ReplicationSlots: true}, "postgres"},
		{settings{"incremental": "bookmark"}, nil, plan.Capabilities{Bookmarks: true}, ""},
		{settings{"yield_after": "5s"}, nil, plan.Capabilities{Yields: true}, "postgres mysql"},
		{nil, settings{"consistency": "range"}, plan.Capabilities{KeyRanges: true}, "postgres mysql"},
		{nil, settings{"accept_row_security": true}, plan.Capabilities{RowSecurity: true}, "postgres"},
	} {
		j, err := decodeWith("newdb", &c.needs, c.top, c.from)
		if err != nil {
			t.Errorf("%v %v is refused although the connector declares %+v: %v", c.top, c.from, c.needs, err)
		} else if got := j.Plan.Source; got.Capabilities() != c.needs || got.Path != "db://host/shop" {
			t.Errorf("%v %v has the source %+v", c.top, c.from, got)
		}

		if _, err := decodeWith("postgres", &plan.Capabilities{}, c.top, c.from); err == nil {
			t.Errorf("%v %v is accepted although the connector declares nothing", c.top, c.from)
		}

		for _, name := range []string{"postgres", "mysql", "sqlite", "newdb"} {
			_, err := decodeWith(name, nil, c.top, c.from)
			if accepted := err == nil; accepted != strings.Contains(c.implied, name) {
				t.Errorf("%v %v with a connector %s that has no declaration: %v", c.top, c.from, name, err)
			}
		}
	}
}
