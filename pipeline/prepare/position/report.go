package position

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Report describes the position of an incremental job.
type Report struct {
	Job      string           `json:"job"`
	Position *Summary         `json:"position"`           // nil if the job has none
	Amended  *Summary         `json:"amended,omitempty"`  // the position after the plan's amendment
	Replaces []runstate.Token `json:"replaces,omitempty"` // the runs whose output the amendment would delete
	Exports  []string         `json:"exports,omitempty"`  // the files that the amendment would export
	Problem  string           `json:"problem,omitempty"`  // why a run would fail
	Next     string           `json:"next,omitempty"`     // suggested command

	Log *logstatus.Status `json:"log,omitempty"` // the state of a change capture job's log
}

// Summary describes one position for the user.
type Summary struct {
	Text    string         `json:"text"`
	Run     runstate.Token `json:"run,omitempty"` // the run that committed the position
	Cursor  string         `json:"cursor,omitempty"`
	Value   string         `json:"value,omitempty"`
	Files   []string       `json:"files,omitempty"`   // the files that the position has passed
	Partial []string       `json:"partial,omitempty"` // those of Files that are only partly exported
	Pending []string       `json:"pending,omitempty"` // the source's files that are still to be exported
	Changed []string       `json:"changed,omitempty"` // those of Files whose content differs now

	Tables []TablePosition `json:"tables,omitempty"` // in a job of many tables, the tables that have a cursor

	Stale []outcome.StaleTable `json:"stale_tables,omitempty"`
}

// TablePosition is the position of one of many tables.
type TablePosition struct {
	Table   string             `json:"table"`
	Text    string             `json:"text"`
	Cursor  string             `json:"cursor"`
	Value   string             `json:"value,omitempty"`
	Losses  []cursorcheck.Loss `json:"losses,omitempty"`
	Missing bool               `json:"missing,omitempty"` // the source no longer has the table
	Moved   bool               `json:"moved,omitempty"`   // the amendment moves this position
}

// SetProblem records why a run would fail. It is not a method, because package pipeline exports
// Report, and a method would become public API.
func SetProblem(r *Report, err error) {
	failure := outcome.FailedResult(err)
	r.Problem, r.Next = failure.Error, failure.Next.String()
}

// Describe fills in a report with the job's position and the effect of its plan's amendment. The ledger
// must be read-only.
func (j *Job) Describe(ctx context.Context, report *Report) error {
	s, err := j.newSearch(ctx)
	if err != nil {
		return err
	}

	s.At, _, err = s.current(ctx)
	if err == nil && s.At.Cursor == runstate.TableCursors && j.Plan.Amendment == nil {
		err = j.ListTables(ctx, j.Stay(s.Start).Tables, s.Start)
		if outcome.CodeOf(err) == outcome.Unavailable {
			message.Warnf("check_skipped", "cannot check whether the tables can continue from their positions").Log(j.Log, "error", err)
			err = nil
		}
	}

	// If a run would fail, report why, and still show the last recorded position.
	if err != nil {
		SetProblem(report, err)
		if outcome.CodeOf(err) == outcome.Unavailable {
			return err
		}
		if s.own.holdsPosition() {
			s.Previous = s.own.Mark.State()
			s.At, err = j.Ledger.PositionAt(ctx, s.own.Key, s.Previous)
			if err != nil && !errors.Is(err, publish.ErrMarkMissing) {
				return err
			}
		}
	}

	if s.Previous != nil {
		report.Position = j.summary(ctx, s.At)
		report.Position.Run = s.Previous.Begun.Export()
	}

	if j.Plan.Amendment == nil {
		return nil
	}
	step, paths, err := s.amend(ctx)
	if err != nil {
		return err
	}

	report.Amended = j.summary(ctx, step.To)
	report.Exports = paths
	report.Problem, report.Next = "", ""
	for _, old := range step.Supersedes {
		report.Replaces = append(report.Replaces, old.Run)
	}
	return nil
}

// DescribeAmendment summarizes an amendment from its flags alone, for a job that has no
// destinations to read a position from. It returns nil if a is nil.
func DescribeAmendment(a *plan.Amendment) *Summary {
	if a == nil {
		return nil
	}

	text := cmp.Or(a.MoveTo, "source files: "+strconv.Itoa(len(a.Skip)+len(a.Redo)))
	if a.Tables != nil {
		text += " for " + strings.Join(a.Tables, ", ")
	}
	return &Summary{Text: text}
}

// TablePositions describes the cursor positions in a commit's table records. amendment is the ID of
// the run that amends the position, or "". The positions which that run has set are marked as
// moved.
func TablePositions(records []plan.TableRecord, amendment runstate.Token) (all []TablePosition) {
	for _, r := range records {
		if at := r.Position; at != nil && at.Cursor != runstate.LogCursor {
			all = append(all, TablePosition{
				Table:   r.Table,
				Text:    history.Position{Cursor: at.Cursor, High: at.High}.Describe(),
				Cursor:  at.Cursor,
				Value:   at.High,
				Losses:  at.Losses,
				Missing: r.Missing != "",
				Moved:   amendment != "" && at.Run == amendment,
			})
		}
	}
	return all
}

// summary describes a position. For a file source, it also finds the pending and changed files, and
// only warns if the source cannot be read.
func (j *Job) summary(ctx context.Context, at history.Position) *Summary {
	if at.Cursor == runstate.TableCursors {
		return &Summary{Text: at.Describe(), Tables: TablePositions(at.Tables, j.Run), Stale: j.StaleTables(at.Tables)}
	}

	s := &Summary{
		Text:   at.Describe(),
		Cursor: at.Cursor,
		Value:  at.High,
		Files:  slices.Sorted(maps.Keys(at.Files)),
		Stale:  j.StaleTables(at.Tables),
	}
	for _, f := range at.Partial {
		s.Partial = append(s.Partial, f.Path)
	}

	// Find the new files, and hash the exported files whose metadata has changed.
	listed, err := j.list(ctx)
	var touched []runstate.SourceFile
	for _, f := range listed {
		if old, seen := at.Files[f.Path]; !seen {
			s.Pending = append(s.Pending, f.Path)
		} else if mayDiffer(f.SourceFile, old) {
			touched = append(touched, f.SourceFile)
		}
	}
	if len(touched) > 0 {
		err = j.hash(ctx, touched)
	}
	if err != nil {
		message.Warnf("unreadable_source", "cannot read the source").Log(j.Log, "error", err)
		return s
	}

	// A file with other content has changed, unless its recorded version had no records: it then
	// counts as new.
	for _, f := range touched {
		switch old := at.Files[f.Path]; {
		case f.Digest == digestOf(old):
		case isMarkedEmpty(old):
			s.Pending = append(s.Pending, f.Path)
		default:
			s.Changed = append(s.Changed, f.Path)
		}
	}
	return s
}
