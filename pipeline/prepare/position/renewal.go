package position

import (
	"context"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// MinExpiry is the shortest lifetime that a lifecycle rule may give to commit records. With a
// shorter one, an idle job might not renew its position in time.
const MinExpiry = 7 * 24 * time.Hour

// renewals is how many times an idle job commits its position within the lifetime of a record.
const renewals = 4

// needsRenewal reports whether an idle job must commit its position again, because a lifecycle rule
// is going to delete the last commit's records.
func (j *Job) needsRenewal(ctx context.Context, own sequence) bool {
	if !own.holdsPosition() {
		return false
	}

	// A commit this recent is not due under any permitted rule, so the sinks need not be asked.
	age := j.Retry.Now().Sub(own.Mark.Run.Began())
	if age < MinExpiry/renewals {
		return false
	}

	for _, sink := range own.Sinks {
		limited := features.Of(sink).Limited
		if limited == nil {
			continue
		}
		limits, _ := limited.Limits(ctx) // after an error, the next run asks again
		if limits.Expiry > 0 && age >= limits.Expiry/renewals {
			return true
		}
	}
	return false
}

// CheckExpired fails if the run would start over because a lifecycle rule has deleted the job's
// position. That is assumed if the job's state records a commit at the destination to, and the
// commit has reached expiry, the age at which the rule deletes its record.
func (at Placement) CheckExpired(to string, expiry time.Duration) error {
	req, last := at.Tables.Root, at.lastInState
	chosen := req.Plan.Amendment != nil || req.Plan.ResyncsAll() // the user has chosen where to start
	if last == nil || last.Again != req.Again || at.Follows != "" || chosen {
		return nil
	}

	wroteHere := slices.ContainsFunc(last.Sinks, func(id runstate.SinkID) bool { return id.To == to })
	if !wroteHere || req.Retry.Now().Sub(last.Run.Began()) < expiry {
		return nil
	}

	return outcome.Failf(outcome.NeedsIntervention, nil,
		"the job's position in %s has expired since run %s, so its rows would be exported again. Choose a position:%s%s",
		to, last.Export(), offerToSkip(req, last), offerToStartOver(req)).Because(cause.LostPosition)
}
