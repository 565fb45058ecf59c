package position

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/internal/features"
)

// MinExpiry is the shortest lifetime of commit records within which a job renews its position.
const MinExpiry = 7 * 24 * time.Hour

// renewals is how many times an idle job commits its position within the lifetime of a record.
const renewals = 4

// needsRenewal reports whether an idle job must commit its position again, because a lifecycle rule
// is going to delete the last commit's records.
func (j *Job) needsRenewal(ctx context.Context, own sequence) bool {
	if !own.open() {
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
