package gc

import (
	"context"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// positionLists handles the lists of exported files that later ones have superseded.
func (c *collector) positionLists(ctx context.Context, s *history.Site) error {
	tree := s.Data.Directory
	if !c.Prune || tree == nil {
		return nil
	}
	var lists []Leftover
	err := tree.Walk(c.Cached(ctx), stage.Hidden, func(e stage.Entry) {
		if run, ok := strings.CutPrefix(e.Name, history.ListPrefix); ok && c.Retry.Now().Sub(e.ModTime) >= c.KeepJournals {
			lists = append(lists, Leftover{Kind: "position", In: s.At.To, Name: e.Name, Run: runstate.Token(run)}.include(e.Bytes, e.ModTime))
		}
	})
	if err != nil {
		return err
	}
	current := map[string]*history.FileLists{} // by sequence; read after the walk, so no list is newer
	for _, l := range lists {
		commit := c.Marks[l.Run]
		if commit == nil || commit.Begun.Position == nil || c.IsForeign(l.Run, nil) {
			continue
		}
		key, here := publish.KeyAt(commit.Begun, []stage.Sink{s.Data})
		if !here {
			continue
		}
		if current[key.ID()] == nil {
			tail, err := key.Tail(ctx)
			if err != nil || tail.Mark == nil {
				return err
			}
			at, err := c.PositionAt(ctx, key, tail.Mark.State())
			if err != nil {
				return err
			}
			current[key.ID()] = &at.Lists
		}
		if !current[key.ID()].Uses(l.Name) {
			c.collect(l, func() error { return tree.RemoveHidden(ctx, l.Name) })
		}
	}
	return nil
}
