package gc

import (
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// spoolName matches the run ID and the sink's digest at the start of a spool file's name.
var spoolName = regexp.MustCompile(`^(\w+)\.[0-9a-f]{16}\.`)

// spool handles a local spool directory, which all jobs of a state share by default.
func (c *collector) spool(ctx context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		m := spoolName.FindStringSubmatch(entry.Name())
		info, err := entry.Info()
		if m == nil || err != nil {
			continue
		}
		if run, err := runstate.ParseToken(m[1]); err == nil {
			file := stage.Entry{Name: entry.Name(), Bytes: info.Size(), ModTime: info.ModTime()}
			c.spoolFile(ctx, dir, run, file, func() error { return os.Remove(path.Join(dir, file.Name)) })
		}
	}
	return outcome.IgnoreAbsent(err)
}

// sharedSpoolName matches a sink's directory in shared staging, and a file in it.
var sharedSpoolName = regexp.MustCompile(`^([0-9a-f]{16})/(.*)`)

// sharedSpool handles staging in an object store or HDFS. There each sink has a file destination
// whose published artifacts are the spool files.
func (c *collector) sharedSpool(ctx context.Context, url string) error {
	dirs := map[string][]stage.Entry{}
	err := c.withStaging(ctx, url, func(s *history.Site) error {
		tree := s.Data.Directory
		if tree == nil {
			return errors.ErrUnsupported
		}
		return tree.Walk(ctx, "", func(e stage.Entry) {
			if m := sharedSpoolName.FindStringSubmatch(e.Name); m != nil {
				e.Name = m[2]
				dirs[m[1]] = append(dirs[m[1]], e)
			}
		})
	})
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		err = errors.Join(err, c.withStaging(ctx, strings.TrimSuffix(url, "/")+"/"+dir, func(s *history.Site) error {
			remover := s.Data.Directory
			for _, e := range dirs[dir] {
				if a, err := runstate.ParseName(e.Name); remover != nil && err == nil && path.Ext(e.Name) == ".spool" {
					c.spoolFile(ctx, s.At.To, a.Run, e, func() error { return remover.Remove(ctx, e.Name) })
				}
			}
			return c.staged(ctx, s)
		}))
	}
	return err
}

func (c *collector) withStaging(ctx context.Context, url string, f func(*history.Site) error) error {
	backend, at, err := c.Sinks.StagingPlace(url)
	if err != nil {
		return err
	}
	at.Passive = true
	sink, err := features.Open(ctx, backend, at, false)
	if err != nil {
		return err
	}
	return errors.Join(f(&history.Site{At: at, Data: sink}), sink.Close())
}

func (c *collector) spoolFile(ctx context.Context, dir string, run runstate.Token, e stage.Entry, remove func() error) {
	if r, _ := c.journalOf(run); !c.IsForeign(run, r.Begun()) {
		l := Leftover{Kind: "spool", In: dir, Name: e.Name, Run: run, Kept: c.needed(ctx, run, "delete the file")}
		c.collect(l.include(e.Bytes, e.ModTime), remove)
	}
}
