package streams

import (
	"bytes"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
)

// ShareMemory makes a record that was just decoded use another's plans and columns where they are equal.
// A process holds several records of a job, which mostly describe the same tables. other may be nil.
func ShareMemory(decoded, other *runstate.Begun) {
	if other == nil {
		return
	}
	if bytes.Equal(decoded.Plan, other.Plan) {
		decoded.Plan = other.Plan
	}

	byTable := make(map[string]runstate.Stream, len(other.Streams))
	for _, stream := range other.Streams {
		byTable[stream.Table] = stream
	}

	for i := range decoded.Streams {
		own := &decoded.Streams[i]
		same := byTable[own.Table]
		if bytes.Equal(own.Plan, same.Plan) {
			own.Plan = same.Plan
		}
		own.Columns = sharedColumns(own.Columns, same.Columns)
	}
}

// sharedColumns returns other if it has the same columns as own, and otherwise own.
func sharedColumns(own, other []runstate.Column) []runstate.Column {
	if len(own) > 0 && slices.Equal(own, other) {
		return slices.Clip(other)
	}
	return own
}
