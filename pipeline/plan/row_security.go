package plan

import "slices"

// RowSecurity records whether a row-level security policy applied to a run's source. It is empty
// for other sources than PostgreSQL, and in the runs of releases that did not check.
type RowSecurity string

// The values of RowSecurity. Earlier releases also stored "active", for a policy that was not accepted.
const (
	RowSecurityNone     RowSecurity = "none"
	RowSecurityAccepted RowSecurity = "accepted" // by Source.AcceptRowSecurity
)

// DeletesAbsentRows reports whether a commit can remove rows from a destination because the source
// no longer has them. It does not consider Overwrite.
func (p Plan) DeletesAbsentRows() bool {
	return slices.ContainsFunc(p.Sinks, func(s Sink) bool {
		return s.Replace == ReplaceOurs || s.Records != nil && (s.Records.Replaces || s.Records.DeleteMissing)
	})
}
