package outcome

import "github.com/clinkctl/clinkctl/runstate"

// TableProgress is the progress of a run of many tables. Its size does not depend on their number.
type TableProgress struct {
	Total   int          `json:"total"`
	Done    int          `json:"done"`              // read to their end
	Reading []TableShare `json:"reading,omitempty"` // started and not done
}

// TableShare is the progress on one table.
type TableShare struct {
	Table string `json:"table"`
	Share
}

// tableTracker attributes a run's progress to its tables. Each split is read by the subtask with its number.
type tableTracker struct {
	splits []runstate.Split
	tables []TableShare
	open   []int // by table, the number of splits that have not been read to their end
}

// trackTables returns nil unless the run has many tables.
func trackTables(s *runstate.State) *tableTracker {
	b := s.Begun
	if len(b.Streams) == 0 {
		return nil
	}
	t := &tableTracker{splits: b.Splits, open: make([]int, len(b.Streams))}
	for _, stream := range b.Streams {
		t.tables = append(t.tables, TableShare{Table: stream.Table})
	}
	for _, split := range b.Splits {
		if split.From != split.To {
			t.open[split.Stream-1]++
		}
	}
	t.staged(s.Staged())
	return t
}

func (t *tableTracker) add(split int, more Share) {
	if split < len(t.splits) {
		t.tables[t.splits[split].Stream-1].add(more)
	}
}

func (t *tableTracker) prepared(u *runstate.Unit) {
	t.add(u.Subtask, Share{Units: 1})
	t.staged(u.Ranges)
}

func (t *tableTracker) staged(ranges []runstate.Range) {
	for _, r := range ranges {
		if split := t.splits[r.Split]; r.End || r.To == split.To {
			t.open[split.Stream-1]--
		}
	}
}

// progress also returns by how many bytes the sizes of the finished tables were overestimated.
func (t *tableTracker) progress() (p *TableProgress, overestimate int64) {
	p = &TableProgress{Total: len(t.tables)}
	for i, table := range t.tables {
		if t.open[i] <= 0 {
			p.Done++
			overestimate += max(0, table.Total-table.Bytes)
		} else if table.Bytes+table.Rows > 0 {
			p.Reading = append(p.Reading, table)
		}
	}
	return p, overestimate
}
