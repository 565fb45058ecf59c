package history

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Position is everything that an incremental job has exported up to a commit.
type Position struct {
	Start   string                         // the starting position of the job's first run
	Cursor  string                         // the column, or "" for files
	High    string                         // the value that the cursor has reached
	Files   map[string]runstate.SourceFile // by path
	Partial []plan.PartialFile             // the entries of Files that are only partly exported

	// Last is the commit whose record, together with the earlier records, lists Files. It is nil if
	// the next commit must list all files itself.
	Last  *runstate.State
	Lists FileLists // the records that Files was read from

	// The next five fields are described in plan.History.
	LastRows   runstate.Token
	Losses     []cursorcheck.Loss
	Accepted   string
	Log        json.RawMessage
	Unfinished []plan.TableCopy

	Tables []plan.TableRecord // set for a job of many tables
}

// Describe returns the position as shown to users.
func (p Position) Describe() string {
	return (&runstate.Position{Cursor: p.Cursor, High: p.High, Total: len(p.Files)}).Describe()
}

// PositionAt reads the position that a job had after last, a commit of key. If the export commits at
// every checkpoint and stops at last, the files that it did not reach are left out, and the files
// that it did not finish are partial. With publish.ErrMarkMissing, PositionAt returns the files of
// the commits after the missing record, if those are known.
func (scanner *Scanner) PositionAt(ctx context.Context, key publish.Key, last *runstate.State) (_ Position, err error) {
	b := last.Begun
	p := Position{
		Start:    b.Position.Start,
		Cursor:   b.Position.Cursor,
		High:     b.Position.High,
		Files:    map[string]runstate.SourceFile{},
		Last:     last,
		LastRows: LastRows(last),
	}
	if h := plan.HistoryOf(b); h != nil {
		p.Partial = h.Partial
		p.Losses = h.Losses
		p.Accepted = h.Accepted
		p.Log = h.Log
		p.Unfinished = h.Unfinished
	}

	// In a job of many tables, each table has its own last run with rows.
	p.Tables = TablesAfter(last)
	if p.Cursor == runstate.TableCursors || p.Tables != nil {
		p.LastRows = ""
	}

	// A cursor's position is complete in one commit, whereas files are spread over many.
	if p.Cursor != "" {
		return p, nil
	}
	p.Lists, err = scanner.readLists(ctx, key, b)
	p.Files = filesIn(p.Lists.lists)
	if last.Final() {
		return p, err
	}

	// The records list files that the export did not finish, so the next commit cannot build on
	// them.
	p.Last = nil
	if failed := p.stopAt(ctx, key, last); failed != nil {
		return Position{}, failed
	}
	return p, err
}

// SortedFiles returns the files of a position in the order of their paths.
func SortedFiles(files map[string]runstate.SourceFile) []runstate.SourceFile {
	return slices.SortedFunc(maps.Values(files), func(a, b runstate.SourceFile) int { return strings.Compare(a.Path, b.Path) })
}

// stopAt corrects the position for an export that commits at every checkpoint, as a chain of runs
// called links, and that has no link after last. Unread files are removed from the position, and
// partly read files are added to p.Partial.
func (p *Position) stopAt(ctx context.Context, key publish.Key, last *runstate.State) error {
	// Collect the exported ranges by file, from the last link back to the first. add reports whether
	// an earlier link exists.
	done := map[string][]runstate.Range{}
	add := func(link *runstate.State) bool {
		for _, r := range link.Staged() {
			file := link.Begun.Splits[r.Split].Part
			r.Split = 0
			done[file] = append(done[file], r)
		}
		return link.Begun.Continues()
	}
	if add(last) {
		if err := key.Marks(ctx, 0, last.Begun.Slot, func(m *publish.Mark) bool { return add(m.State()) }); err != nil {
			return err
		}
	}

	for _, r := range last.Open() {
		if file := last.Begun.Splits[r.Split].Part; len(done[file]) == 0 {
			delete(p.Files, file)
		} else if !p.IsPartial(file) {
			p.Partial = append(p.Partial, plan.PartialFile{Path: file, Done: runstate.SortRanges(done[file])})
		}
	}
	return nil
}

// IsPartial reports whether only a part of a file has been exported.
func (p Position) IsPartial(file string) bool {
	return slices.ContainsFunc(p.Partial, func(f plan.PartialFile) bool { return f.Path == file })
}

// Complete records that nothing remains to be exported of the given files.
func (p *Position) Complete(files []string) {
	p.Partial = slices.DeleteFunc(slices.Clone(p.Partial), func(f plan.PartialFile) bool { return slices.Contains(files, f.Path) })
}

// Rebase returns the path that a file has after its source has moved from one pattern to another.
func Rebase(file, from, to string) string {
	if rest, below := strings.CutPrefix(file+"/", glob.Root(from)+"/"); below {
		return strings.TrimSuffix(glob.Root(to)+"/"+rest, "/")
	}
	return file
}

// Rebased returns the position after the source has moved from one pattern to another. The earlier
// commit records have the old paths, so the next commit must list all files.
func (p Position) Rebased(from, to string) Position {
	files := map[string]runstate.SourceFile{}
	for _, f := range p.Files {
		f.Path = Rebase(f.Path, from, to)
		files[f.Path] = f
	}
	p.Files = files
	p.Last = nil

	p.Partial = slices.Clone(p.Partial)
	for i, f := range p.Partial {
		p.Partial[i].Path = Rebase(f.Path, from, to)
	}
	return p
}

// TablesAfter returns the table records that a commit of many tables hands on to the next run. The
// commit's plan stored them before any row was read, so they are completed here with what the run
// read and where it wrote rows.
func TablesAfter(commit *runstate.State) []plan.TableRecord {
	h := plan.HistoryOf(commit.Begun)
	if h == nil {
		return nil
	}

	views := Views(commit)
	for _, record := range h.Tables {
		view, position := views[record.Table], record.Position
		if view == nil || position == nil {
			continue
		}

		position.Read = view.Rows() + view.Rejected() + view.Filtered()
		if view.Rows() > 0 {
			position.LastRows, position.Sinks = commit.Begun.Run, rowIdentities(view.Begun)
		}
	}
	return h.Tables
}

// Views returns, by table name, a view of each of a run's tables as if the run had exported that
// table alone. A run's only table has the name "".
func Views(s *runstate.State) map[string]*runstate.State {
	if len(s.Begun.Streams) == 0 {
		return map[string]*runstate.State{"": s}
	}

	views := map[string]*runstate.State{}
	for i, view := range s.ByStream() {
		views[s.Begun.Streams[i].Table] = view
	}
	return views
}

// CursorValue returns the value of a cursor that a manifest's run has reached, or else fallback.
func CursorValue(m *publish.Manifest, column, fallback string) string {
	if value, ok := strings.CutPrefix(m.Position, column+" <= "); ok {
		return value
	}
	return fallback
}
