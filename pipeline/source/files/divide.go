package files

import (
	"context"
	"encoding/json"

	"github.com/clinkctl/clinkctl/runstate"
)

// SplitAt implements source.Divisible.
func (s *fileSource) SplitAt(ctx context.Context, bytes int64) ([]runstate.Split, error) {
	s.plan.Source.SplitBytes = bytes
	return s.Split(ctx)
}

// Subset implements source.Divisible.
func (s *fileSource) Subset(splits []runstate.Split) (json.RawMessage, error) {
	subset := s.print
	subset.Files, subset.Partitions = nil, s.partitionColumns()
	for i, split := range splits {
		if i > 0 && split.Part == splits[i-1].Part {
			continue
		}
		f, err := s.file(split.Part)
		if err != nil {
			return nil, err
		}
		subset.Files = append(subset.Files, f)
	}
	return json.Marshal(subset)
}
