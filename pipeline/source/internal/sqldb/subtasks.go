package sqldb

import (
	"context"
	"runtime"
)

// Sizer is a Database that can estimate how much of a table a read takes.
type Sizer interface {
	// EstimateBytes returns the stored size of the rows that a relation selects, or 0 if it is unknown.
	// It is called in a snapshot, and reads no rows.
	EstimateBytes(ctx context.Context, r Relation) (int64, error)
}

// minAutoPartBytes is the least stored size for which subtasks: auto opens a connection and a file.
const minAutoPartBytes = 32 << 20

// subtasks returns the plan's number of subtasks, or chooses one for subtasks: auto. Only the rows in
// the cursor's window count, so a small increment of a large table has one subtask.
func (s *snapshot) subtasks(ctx context.Context) (int, error) {
	most := min(s.plan.AutoSubtasks, runtime.GOMAXPROCS(0))
	sizer, canEstimate := s.db.(Sizer)
	if most <= 1 || !canEstimate {
		return max(1, s.plan.Subtasks), nil
	}

	if err := s.begin(ctx); err != nil {
		return 0, err
	}

	bytes, err := sizer.EstimateBytes(ctx, s.relation.Where(s.window))
	if err != nil {
		return 0, err
	}
	return int(max(1, min(int64(most), bytes/minAutoPartBytes))), nil
}
