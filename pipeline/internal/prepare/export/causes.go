package export

import "github.com/clinkctl/clinkctl/internal/message/cause"

// The causes that several checks of this package report.
const (
	causeSameDestination cause.Cause = "two destinations are the same"
	causeLifecycle       cause.Cause = "a lifecycle rule would delete the job's commit records"
)
