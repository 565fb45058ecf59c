package postgres

import (
	"context"

	"github.com/clinkctl/clinkctl/runstate"
)

// revoked is the receipt and the mode of a row in clinkctl_commits that stands for no commit. The row
// only occupies the primary key that a load of the artifact needs.
const revoked = "revoked"

// notRevoked is the condition on clinkctl_commits that leaves those rows out.
const notRevoked = "mode <> '" + revoked + "'"

// Revoke implements features.Revoker. It rolls back the artifact's transactions, and then inserts a
// row in place of its receipt, unless it has one. That waits for another session's open transaction.
func (s *sink) Revoke(ctx context.Context, h runstate.Handle) error {
	a, p, err := s.decode(h)
	if err != nil {
		return err
	}

	if l := s.takeOpen(s.transactionID(a, p)); l != nil {
		l.close()
	}
	prepared, err := s.prepared(ctx, s.transactionPrefix(a, p))
	if err != nil {
		return err
	}
	for _, gid := range prepared {
		if err := s.finishPrepared(ctx, "ROLLBACK PREPARED", gid); err != nil {
			return err
		}
	}

	_, err = s.query(ctx, "INSERT INTO "+s.commits+" (target, run, artifact, receipt, mode) VALUES ($1, $2, $3, $4, $4) ON CONFLICT DO NOTHING",
		s.bareName, string(a.Run), a.Name(), revoked)
	return err
}
