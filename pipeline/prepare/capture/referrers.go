package capture

import (
	"context"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
)

// mirrorName identifies a mirror by root, the destination that holds it, and its table name there.
type mirrorName struct{ root, table string }

// references holds the foreign keys that prevent copying a table's mirrors by themselves. Source
// tables are identified by their Ref.
type references struct {
	mu        sync.Mutex
	sources   map[mirrorName]string   // the source table of each mirror
	referrers map[string][]mirrorName // for each source table, the tables that refer to its mirrors
}

// addReferrers extends a copy to the tables whose mirrors have foreign keys to the copied mirrors,
// directly or not. A copy deletes a mirror's rows and inserts them again, so only the keys that
// would forbid that or act on it count.
//
// reasons says, by Ref, why tables need a copy besides those in the request. addReferrers adds the
// referring tables to it, unless it is nil.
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

	// Open the other tables' mirrors only if something refers to a copied mirror.
	found := references{sources: map[mirrorName]string{}, referrers: map[string][]mirrorName{}}
	if err := found.read(ctx, j, copied); err != nil || len(found.referrers) == 0 {
		return err
	}
	if err := found.read(ctx, j, others); err != nil {
		return err
	}

	// parents grows during the loop, so that indirect references are followed too.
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

// read opens the mirrors of the given tables, and records their names and the tables that refer to
// them.
func (r *references) read(ctx context.Context, j *position.Job, tables []*request.Table) error {
	return request.Each(ctx, tables, func(ctx context.Context, t *request.Table) error {
		mirrors := slices.DeleteFunc(t.Plan.RowSinks(), func(s plan.Sink) bool { return !s.Mirrors() })
		ledger, err := j.Ledger.OpenLedger(ctx, mirrors, true)
		defer ledger.Release()
		if err != nil {
			return err
		}

		for i, s := range ledger.Plans {
			if ledger.Open[i].JointMirror == nil { // this kind of destination has no foreign keys
				continue
			}
			name, referrers, err := ledger.Open[i].JointMirror.Referrers(ctx)
			if err != nil {
				return outcome.DestinationFailure(s.To, err)
			}
			r.add(t.Name, mirrorName{s.Under, name}, referrers)
		}
		return nil
	})
}

// add records that mirror belongs to the source table ref, and that referrers, which are tables at
// the same destination, have foreign keys to it. It is safe for concurrent use.
func (r *references) add(ref string, mirror mirrorName, referrers []string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.sources[mirror] = ref
	for _, table := range referrers {
		r.referrers[ref] = append(r.referrers[ref], mirrorName{mirror.root, table})
	}
}
