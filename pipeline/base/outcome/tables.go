package outcome

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// TableResult is one table's part of a result.
type TableResult struct {
	Table    string   `json:"table"`
	Rows     int64    `json:"rows"`
	Bytes    int64    `json:"bytes"`
	Rejected int64    `json:"rejected,omitempty"`
	Filtered int64    `json:"filtered,omitempty"`
	Position string   `json:"position,omitempty"`
	Sinks    []string `json:"sinks"`
}

// tablesOf returns what a run has staged of each of its tables, or nil if it is not a run of many.
func tablesOf(s *runstate.State) (tables []TableResult) {
	recopied := plan.RecopiedTables(s.Begun)
	for i, view := range s.ByStream() {
		total := view.Totals()
		if slices.Contains(recopied, s.Begun.Streams[i].Table) {
			total.Rows = max(0, total.Rows-1)
		}

		t := TableResult{Table: s.Begun.Streams[i].Table, Rows: total.Rows, Bytes: total.Bytes, Rejected: total.Rejected, Filtered: total.Filtered}
		if p := view.Begun.Position; p != nil {
			t.Position = p.Describe()
		}
		for _, id := range view.Begun.Sinks {
			if !id.Rejects {
				t.Sinks = append(t.Sinks, id.To)
			}
		}
		tables = append(tables, t)
	}
	return tables
}

// SumTables returns the results of the tables of two successive runs, sorted by table.
func SumTables(earlier, later []TableResult) []TableResult {
	sums := map[string]TableResult{}
	for _, t := range slices.Concat(earlier, later) {
		before := sums[t.Table]
		t.Rows += before.Rows
		t.Bytes += before.Bytes
		t.Rejected += before.Rejected
		t.Filtered += before.Filtered
		sums[t.Table] = t
	}
	return slices.SortedFunc(maps.Values(sums), func(a, b TableResult) int { return strings.Compare(a.Table, b.Table) })
}

// maxListed limits the lines of a combined failure.
const maxListed = 50

// Combine returns one failure for the errors that are not nil, with the worst of their codes, or nil.
func Combine(errs []error) error {
	var lines []advice.Text
	var found []error
	combined := &Failure{}
	for _, err := range errs {
		if err == nil {
			continue
		}
		line := advice.Textf("%v", err)
		if f, ok := errors.AsType[*Failure](err); ok && f.Next != nil {
			combined.Next, line = f.Next, advice.Textf("%s: `%s`", line, f.Next)
		}
		found = append(found, err)
		lines = append(lines, line)
		combined.Code = Worst(combined.Code, CodeOf(err))
	}
	switch len(found) {
	case 0:
		return nil
	case 1:
		return Fail(combined.Code, combined.Next, found[0]).Because(ReasonOf(found[0]))
	}
	if len(lines) > maxListed {
		lines = append(lines[:maxListed], advice.Textf("and %d more", len(lines)-maxListed))
	}
	return Failf(combined.Code, nil, "%d problems:%w", len(found), Problems{found, lines}).Because(ReasonOf(found[0]))
}

// Problems is the cause of a failure that combines several.
type Problems struct {
	errs  []error
	lines []advice.Text // as the failure lists them
}

// Error starts each problem on a new line.
func (p Problems) Error() string {
	var list strings.Builder
	for _, line := range p.lines {
		list.WriteString("\n  " + line.String())
	}
	return list.String()
}

// Unwrap returns all problems, including those that Error omits.
func (p Problems) Unwrap() []error { return p.errs }
