package position

import (
	"context"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// MinExpiry is the shortest lifetime of commit records within which a job renews its position.
const MinExpiry = 7 * 24 * time.Hour

// renewals is how many times an idle job commits its position within the lifetime of a record.
const renewals = 4

// needsRenewal reports whether an idle job must commit its position again, because a lifecycle rule
// is going to delete the last commit's records.
func (j *Job) needsRenewal(ctx context.Context, own sequence) bool {
	if !own.holdsPosition() {
		return false
	}
	age := j.Retry.Now().Sub(own.Mark.Run.Began())
	if age < MinExpiry/renewals {
		return false
	}
	for _, sink := range own.Sinks {
		limited := features.Of(sink).Limited
		if limited == nil {
			continue
		}
		limits, _ := limited.Limits(ctx) // the next run asks again
		if limits.Expiry > 0 && age >= limits.Expiry/renewals {
			return true
		}
	}
	return false
}

// CheckExpired fails if the run starts over although the state knows a commit at the destination to,
// whose record has reached the age at which a lifecycle rule deletes it.
func (at Placement) CheckExpired(to string, expiry time.Duration) error {
	req, last := at.Tables.Root, at.lastInState
	chosen := req.Plan.Amendment != nil || req.Plan.ResyncsAll()
	if last == nil || last.Again != req.Again || at.Follows != "" || chosen {
		return nil
	}
	wroteHere := slices.ContainsFunc(last.Sinks, func(id runstate.SinkID) bool { return id.To == to })
	if !wroteHere || req.Retry.Now().Sub(last.Run.Began()) < expiry {
		return nil
	}
	return outcome.Failf(outcome.NeedsIntervention, "", "the job's position in %s has expired since run %s, so its rows would be exported again. Choose a position:%s%s",
		to, last.Export(), offerToSkip(req, last), offerToStartOver(req)).Because(cause.LostPosition)
}
