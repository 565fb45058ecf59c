package gc

import (
	"cmp"
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// submissionAge is the least age at which a submission is removed.
const submissionAge = 7 * 24 * time.Hour

// objectDeleter is state in an object store.
type objectDeleter interface {
	Delete(ctx context.Context, name string) error
}

// clusterRecords handles what the job's distributed runs keep in the state beside their journals:
// the claims and results of tasks, and submissions.
func (c *collector) clusterRecords(ctx context.Context) error {
	store, ok := c.Store.FS.(objectDeleter)
	if !ok {
		return nil
	}
	cutoff := c.Retry.Now().Add(-c.KeepJournals)
	for _, r := range c.Journals {
		if !r.Open() && r.LastRecord().Before(cutoff) {
			if err := c.stateObjects(ctx, store, path.Join(r.Dir, cluster.TasksDir), Leftover{Run: r.Run, Since: r.LastRecord()}); err != nil {
				return err
			}
		}
	}
	ids, err := c.Store.List(path.Join(c.Store.Dir, cluster.SubmissionsDir))
	for _, id := range ids {
		// A client may still be waiting for the result of a recent submission.
		began := runstate.Token(id).Began()
		if err != nil || began.IsZero() || !began.Before(cutoff) || c.Retry.Now().Sub(began) < submissionAge {
			continue
		}
		var done bool
		dir := path.Join(c.Store.Dir, cluster.SubmissionsDir, id)
		if done, err = c.answered(dir); done {
			err = c.stateObjects(ctx, store, dir, Leftover{Since: began})
		}
	}
	return err
}

// answered reports whether a submission is the job's and has a result, and no run can be its own.
func (c *collector) answered(dir string) (bool, error) {
	names, err := c.Store.List(dir)
	if err != nil || !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "result-") }) {
		return false, err
	}
	var request cluster.Submission
	text, err := vfs.ReadFile(c.Store.FS, path.Join(dir, "request"))
	if err != nil || json.Unmarshal(text, &request) != nil {
		return false, outcome.IgnoreAbsent(err)
	}
	return request.Plan.Name == c.Job && !slices.ContainsFunc(c.Journals, runstore.Entry.Open), nil
}

// stateObjects collects all objects below dir as one leftover.
func (c *collector) stateObjects(ctx context.Context, store objectDeleter, dir string, l Leftover) error {
	var objects []string
	for queue := []string{dir}; len(queue) > 0; queue = queue[1:] {
		names, err := c.Store.List(queue[0])
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		for _, name := range names {
			queue = append(queue, path.Join(queue[0], name))
		}
		if len(names) > 0 || queue[0] == dir {
			continue
		}
		info, err := c.Store.FS.Stat(queue[0])
		if err == nil {
			objects, l = append(objects, queue[0]), l.include(info.Size, l.Since)
		} else if outcome.IgnoreAbsent(err) != nil {
			return err
		}
	}
	l.Kind = "bookkeeping"
	l.In = c.Store.Home
	l.Name = strings.TrimPrefix(dir, "/")
	if len(objects) > 0 {
		c.collect(l, func() (err error) {
			for _, name := range slices.Backward(objects) {
				err = cmp.Or(err, store.Delete(ctx, name))
			}
			return err
		})
	}
	return nil
}
