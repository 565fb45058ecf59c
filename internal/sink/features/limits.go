package features

import "github.com/clinkctl/clinkctl/stage"

// JoinLimits returns the limits of a destination whose data and commit records are in different directories.
func JoinLimits(data, records stage.Limits) stage.Limits {
	records.Hold = data.Hold
	records.HoldBy = data.HoldBy
	records.Access = data.Access
	return records
}
