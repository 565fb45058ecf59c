package upsert

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// step says how far a publisher goes. A run with many tables takes each step at all of them before
// the next, because of the foreign keys between them. Two of the three steps delete missing keys:
// those that the table has and the export lacks, if delete_missing is set.
type step int

const (
	allSteps             step = iota // complete the run
	deletingUnreferenced             // stop after deleting the missing keys that no row refers to
	applyingRows                     // stop before deleting the remaining missing keys
)

// DeleteUnreferenced implements features.Stepper. It deletes the missing keys that no row refers to.
func (s *Sink) DeleteUnreferenced(ctx context.Context, handles []runstate.Handle) error {
	if !s.cfg.DeleteMissing {
		return nil
	}
	return s.publishUntil(ctx, handles, deletingUnreferenced, nil)
}

// ApplyRows implements features.Stepper. It applies the run's rows.
func (s *Sink) ApplyRows(ctx context.Context, handles []runstate.Handle) error {
	return s.publishUntil(ctx, handles, applyingRows, nil)
}

// DeleteRest implements features.Stepper. It deletes the remaining missing keys, which completes the
// table. members are the run's tables.
func (s *Sink) DeleteRest(ctx context.Context, handles []runstate.Handle, members []features.TableLoad) error {
	return s.publishUntil(ctx, handles, allSteps, members)
}

// keepReferenced marks the missing keys in g that have to stay because a row of another table refers
// to them. It returns errUnreadable if the user may not read such a table.
//
// Before the rows are applied, any reference counts, since a later upsert may change it. Afterwards
// the server decides, unless a foreign key's action would change the exported rows of another table.
// In that case the run is rejected.
func (p *publisher) keepReferenced(ctx context.Context, table SQLTable, g *graph) error {
	for _, fk := range table.Traits().Referrers {
		if p.until == allSteps {
			if fk.OnDelete < Cascade {
				continue
			}
			member, err := findMember(ctx, p.members, fk.Child)
			if err != nil {
				return err
			}
			hasOnlyExportedRows := member != nil && member.cfg.DeleteMissing
			if !hasOnlyExportedRows {
				continue
			}
		}

		// The chain leads to the other table and back, so it yields the keys that are referred to.
		back := ForeignKey{Child: fk.Parent, Parent: fk.Child, Columns: fk.Referenced, Referenced: fk.Columns}
		var kept Tuple
		err := table.ScanReferences(ctx, Chain{fk, back}, func(_, key Tuple) error {
			if node := g.nodes.get(key); node != 0 {
				g.set(nodeState, node, referenced)
				kept = append(kept[:0], key...)
			}
			return g.failure()
		})

		switch {
		case errors.Is(err, stage.ErrRefused):
			return errUnreadable
		case err != nil:
			return err
		case kept != nil && p.until == allSteps:
			return fmt.Errorf("%w: the key %s is not in the export, but an exported row of %s refers to it; export that key too, or change the reference", stage.ErrRejected, kept, fk.Child)
		}
	}
	return nil
}

// embeddedSink gives findMember the Sink of a connector's table.
func (s *Sink) embeddedSink() *Sink { return s }

// findMember returns the one among a run's tables that has staged files and this Traits.Name, or nil.
func findMember(ctx context.Context, members []features.TableLoad, name string) (*Sink, error) {
	for _, load := range members {
		embedder, isUpserted := features.Of(load.Table).Retractor.(interface{ embeddedSink() *Sink })
		if !isUpserted || len(load.Handles) == 0 {
			continue
		}

		member := embedder.embeddedSink()
		if member.name.Load() == nil {
			table, err := member.table(ctx, load.Handles)
			if err != nil {
				return nil, err
			}
			release(table)
		}
		if own := member.name.Load(); own != nil && *own == name {
			return member, nil
		}
	}
	return nil, nil
}
