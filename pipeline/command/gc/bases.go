package gc

import (
	"context"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
)

// collectBases handles the base plans in the state that only removed journals have used.
func (c *collector) collectBases(ctx context.Context) error {
	if c.Store.SharedState() && !c.Prune {
		return nil
	}

	// A dry run still finds the journals that it would have removed.
	removable := map[runstate.Token]bool{}
	for _, l := range c.found {
		if l.Kind == "journal" && l.Kept == "" && !c.Remove {
			removable[l.Run] = true
		}
	}
	unused, err := c.Store.UnusedBases(c.Job, removable)
	if err != nil || len(unused) == 0 {
		return err
	}

	l := Leftover{Kind: "bookkeeping", In: strings.TrimSuffix(c.Store.Home, "/") + "/" + c.Job, Name: "unused base plans"}
	for _, id := range unused {
		info, _ := c.Store.FS.Stat(path.Join(c.Store.Dir, c.Job, runstate.BasesDir, string(id))) // the size is only shown
		creator, _ := id.Origin()
		l = l.include(info.Size, creator.Began())
	}
	c.collect(l, func() error { return c.Store.RemoveUnusedBases(ctx, c.Job) })
	return nil
}
