package capture

import (
	"context"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// mirrorName identifies a table at a destination.
type mirrorName struct{ root, table string }

// references is the foreign keys that prevent copying a table's mirrors by themselves.
type references struct {
	mu        sync.Mutex
	sources   map[mirrorName]string   // the Ref of each mirror's table
	referrers map[string][]mirrorName // by Ref
}

// addReferrers adds to reasons, which has the tables that need a copy besides those of the request, the
// tables whose mirrors refer to theirs, directly or not.
func (c *Tracker) addReferrers(ctx context.Context, j *position.Job, reasons map[string]string) error {
	isCopied := func(ref string) bool { return c.request.Copy[ref] || reasons[ref] != "" }
	var copied, others []*request.Table
	var parents []string
	for _, t := range c.tables.Members() {
		if isCopied(t.Name) {
			copied = append(copied, t)
			parents = append(parents, t.Name)
		} else if request.IsFollowed(t.Record) {
			others = append(others, t)
		}
	}
	if len(others) == 0 || reasons == nil {
		return nil
	}
	found := references{sources: map[mirrorName]string{}, referrers: map[string][]mirrorName{}}
	if err := found.read(ctx, j, copied); err != nil || len(found.referrers) == 0 {
		return err
	}
	if err := found.read(ctx, j, others); err != nil {
		return err
	}
	for i := 0; i < len(parents); i++ {
		for _, mirror := range found.referrers[parents[i]] {
			if child := found.sources[mirror]; child != "" && !isCopied(child) {
				reasons[child] = "its mirror has a foreign key to that of " + parents[i] + ", which is copied again"
				parents = append(parents, child)
			}
		}
	}
	return nil
}

func (r *references) read(ctx context.Context, j *position.Job, tables []*request.Table) error {
	return request.Each(ctx, tables, func(ctx context.Context, t *request.Table) error {
		mirrors := slices.DeleteFunc(t.Plan.RowSinks(), func(s plan.Sink) bool { return !s.Mirrors() })
		ledger, err := j.Ledger.OpenLedger(ctx, mirrors, true)
		defer ledger.Release()
		if err != nil {
			return err
		}
		for i, s := range ledger.Plans {
			if ledger.Open[i].Mirror == nil { // it has no foreign keys
				continue
			}
			name, referrers, err := ledger.Open[i].Mirror.Referrers(ctx)
			if err != nil {
				return outcome.DestinationFailure(s.To, err)
			}
			r.add(t.Name, mirrorName{s.Under, name}, referrers)
		}
		return nil
	})
}

func (r *references) add(ref string, mirror mirrorName, referrers []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sources[mirror] = ref
	for _, table := range referrers {
		r.referrers[ref] = append(r.referrers[ref], mirrorName{mirror.root, table})
	}
}
