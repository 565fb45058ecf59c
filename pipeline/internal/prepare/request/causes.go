package request

import "github.com/clinkctl/clinkctl/internal/message/cause"

// The causes that several packages report about a request.
const (
	CauseUnsupportedMode  cause.Cause = "the source does not support the job's mode"
	CauseUnmatchedPattern cause.Cause = "a pattern matches none of the job's tables"
	CauseOtherDatabase    cause.Cause = "the job now reads another database"
	CauseOtherCursor      cause.Cause = "the job's position belongs to another cursor or mode"
	CauseLacksPosition    cause.Cause = "the job has no position"
	CauseForeignExport    cause.Cause = "the key or its output belongs to another export"
	CauseIrreplaceable    cause.Cause = "the earlier export's rows cannot be replaced"
)
