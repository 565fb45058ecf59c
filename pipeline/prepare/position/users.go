package position

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/runstate"
)

// A job commits in a sequence of numbered slots, which is named after the source's URL and so
// depends on the database user. After the user is changed, the job keeps committing in the sequence
// of its first user, so that runs under different users compete for the same slots.

// underOtherUser returns the sequence that the job began under another database user, provided that
// both users read the same rows. Otherwise it returns own, in which otherUser says why such a
// sequence was rejected, if there was one.
func (j *Job) underOtherUser(ctx context.Context, own sequence) (sequence, error) {
	// Try the job's index first, because a scan reads every commit record.
	for _, latestCommits := range []func(context.Context) ([]*runstate.Begun, error){j.indexedCommits, j.scannedCommits} {
		commits, err := latestCommits(ctx)
		if err != nil {
			return own, err
		}

		for _, b := range commits {
			similar := j.Compare(b)

			// The present user may already have committed in the sequence of an earlier user.
			sameUser := similar.SameJob && similar.SamePosition && !strings.HasPrefix(b.Sequence, request.SourceSequence(j.Plan))
			otherUser := similar.OtherUser && (similar.SameFilter || j.Plan.CapturesChanges())
			if !sameUser && !otherUser {
				continue
			}

			// CheckUser returns ErrOtherRows unless the users are known to read the same rows.
			switch err := j.CheckUser(b); {
			case err == nil:
				return j.readSequence(ctx, b.Sequence)
			case !errors.Is(err, request.ErrOtherRows):
				return own, err
			case own.otherUser == nil:
				own.otherUser = err
			}
		}
	}
	return own, nil
}

// indexedCommits returns the last commit of each sequence in the job's index that still holds a
// position, the latest first. It never fails, because the index is only a shortcut.
func (j *Job) indexedCommits(ctx context.Context) (commits []*runstate.Begun, _ error) {
	j.Index.Read(ctx, j.Plan)
	for _, name := range slices.Backward(j.Index.Last.Positions) {
		tail, err := j.Ledger.Key(name, j.Again).Tail(ctx)
		if err != nil {
			return nil, nil // the caller falls back to scannedCommits
		}
		if tail.Mark != nil && tail.Successor == nil {
			commits = append(commits, tail.Mark.State().Begun)
		}
	}
	return commits, nil
}

// scannedCommits returns the last commit of each sequence, of any job, that holds a position for
// these destinations. It reads every commit record. If they hold none, it returns the commits in
// the job's state, so that their loss is noticed.
func (j *Job) scannedCommits(ctx context.Context) (commits []*runstate.Begun, _ error) {
	sequences, err := j.Ledger.Sequences(ctx)
	if err != nil {
		return nil, err
	}

	if len(sequences) == 0 {
		runs, err := j.Ledger.Store.WorkingSet(j.Plan.Name)
		for _, r := range slices.Backward(runs) {
			if r.Committed() && r.Begun().Position != nil && j.SharesSink(r.Begun()) {
				commits = append(commits, r.Begun())
			}
		}
		return commits, err
	}

	for _, q := range sequences {
		if q.Successor == nil && q.ID() == j.Ledger.Key(q.Name, j.Again).ID() {
			commits = append(commits, q.Mark.State().Begun)
		}
	}
	return commits, nil
}
