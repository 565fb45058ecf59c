package capture

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/logstatus"
)

// expiryMargin is the time that a command reserves to postpone a locked table and commit the others,
// before the server may purge their log.
const expiryMargin = 15 * time.Minute

// DiscardWindow releases the spool of a failed attempt, and its locks on the source's tables. The job
// itself stays locked.
func (c *Tracker) DiscardWindow() { c.closeBatch() }

// IsLogAtRisk reports whether the source is known to be close to discarding the log after the job's position.
func (c *Tracker) IsLogAtRisk(ctx context.Context, now time.Time) bool {
	status, _ := c.log.Status(ctx, c.request) // if the source is unavailable, the next attempt reports that
	return nearsSizeLimit(status) || nearsExpiry(status, now)
}

// nearsSizeLimit reports whether a replication slot retains more than half of the log that the server allows it.
func nearsSizeLimit(status *logstatus.Status) bool {
	return status != nil && !status.Lost && status.Margin != nil && *status.Margin < status.Retained
}

// nearsExpiry reports whether a server that purges its log by age may do so within expiryMargin.
func nearsExpiry(status *logstatus.Status, now time.Time) bool {
	if status == nil || status.Retention == nil {
		return false
	}

	expires := status.Retention.Expires
	return !expires.IsZero() && expires.Sub(now) < expiryMargin
}
