package webhdfs

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/clinkctl/clinkctl/stage/namenode"
)

// listing is the response to LISTSTATUS, and one page of LISTSTATUS_BATCH.
type listing struct {
	FileStatuses *struct{ FileStatus []status }
}

func (l listing) entries(dir string) ([]namenode.Info, error) {
	if l.FileStatuses == nil {
		return nil, fmt.Errorf("list %s: the response has no listing; check that this is a WebHDFS endpoint", dir)
	}
	var all []namenode.Info
	for _, s := range l.FileStatuses.FileStatus {
		if s.PathSuffix == "" {
			return nil, fmt.Errorf("list %s: not a directory", dir)
		}
		all = append(all, s.info())
	}
	return all, nil
}

// List returns all entries of a directory: in pages, or in one request if the server, like a
// Router, does not support paging.
func (c *client) List(ctx context.Context, dir string) ([]namenode.Info, error) {
	if !c.noPaging.Load() {
		if all, err := c.listPages(ctx, dir); !errors.Is(err, errors.ErrUnsupported) {
			return all, err
		}
		c.noPaging.Store(true)
	}
	a, err := c.ask(ctx, http.MethodGet, dir, "LISTSTATUS")
	if err != nil {
		return nil, err
	}
	var response listing
	if err := a.parse(&response); err != nil {
		return nil, err
	}
	return response.entries(dir)
}

func (c *client) listPages(ctx context.Context, dir string) (all []namenode.Info, err error) {
	after, seen := "", map[string]bool{}
	for {
		a, err := c.ask(ctx, http.MethodGet, dir, "LISTSTATUS_BATCH", "startafter", after)
		if err != nil {
			return nil, err
		}
		var response struct {
			DirectoryListing struct {
				PartialListing   listing
				RemainingEntries int
			}
		}
		if err := a.parse(&response); err != nil {
			return nil, err
		}
		page, err := response.DirectoryListing.PartialListing.entries(dir)
		if err != nil {
			return nil, err
		}
		more := response.DirectoryListing.RemainingEntries > 0
		if more && len(page) == 0 || slices.ContainsFunc(page, func(e namenode.Info) bool { return seen[e.Name] }) {
			return nil, fmt.Errorf("list %s: the listing does not advance past %q; check whether a gateway rewrites the query", dir, after)
		}
		for _, e := range page {
			after, seen[e.Name] = e.Name, true
		}
		all = append(all, page...)
		if !more {
			return all, nil
		}
	}
}
