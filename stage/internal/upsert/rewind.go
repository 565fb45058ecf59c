package upsert

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Rewind implements features.Retractor. If a partly applied run finds its table emptied, Rewind resets
// the run's receipt, the record of its progress, so that all rows are written again. finished are
// the spool files that the caller cannot rebuild. It does nothing unless the Store is a
// stage.Populated and the user may read the table.
//
// The receipt is read before the table, so the swap fails if another process applies a batch in
// between.
func (s *Sink) Rewind(ctx context.Context, run runstate.Token, finished []runstate.Handle) (rewound bool, err error) {
	table, ok := s.store.(stage.Populated)
	if !ok {
		return false, nil
	}

	err = untilSwapped(func() error {
		r, err := s.receipt(ctx, run)
		if err != nil || r.File == len(r.files) {
			return err
		}

		// An empty table means nothing unless this run has upserted rows.
		var c claim
		if _, err := s.load(ctx, ClaimRecord, &c); err != nil {
			return err
		}
		before, err := s.earlierChanges(ctx, c, run)
		if err != nil || r.Upserts == before.Upserts {
			return err
		}

		var found bool
		err = s.guarded(ctx, func() (err error) {
			found, err = table.HasRows(ctx)
			return err
		})
		if found || err != nil {
			return err
		}

		// Starting over needs the files that have already been applied.
		for _, h := range finished {
			if r.covers(h) {
				if err := s.spool.Verify(ctx, h); err != nil {
					return err
				}
			}
		}

		// The new timestamps must also win over the tombstones of whoever deleted the rows.
		r.Base = max(r.Base+totalRows(r.files)+1, s.cfg.Now().UnixMicro())
		r.File, r.Row = 0, 0
		r.Changes = before
		err = s.swap(ctx, r.advance())
		rewound = err == nil
		return err
	})
	if errors.Is(err, stage.ErrUnverifiable) {
		return false, nil
	}
	return rewound, err
}
