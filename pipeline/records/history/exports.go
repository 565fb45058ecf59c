package history

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Export is a committed export, as its destinations record it.
type Export struct {
	Run      runstate.Token `json:"run"`
	Job      string         `json:"job"`
	Key      string         `json:"key,omitempty"`
	Again    int            `json:"again,omitempty"`
	State    string         `json:"state"`
	Rows     int64          `json:"rows"`
	Tables   int            `json:"table_count,omitempty"` // set if the job exports many tables
	Began    time.Time      `json:"began"`
	Ended    time.Time      `json:"ended,omitzero"` // unknown for some exports
	Position string         `json:"position,omitempty"`
	To       []string       `json:"to"`
	// Variables holds the values of the job's own variables, as runstate.JobIdentity does.
	Variables map[string]string `json:"variables,omitempty"`

	// HasManifest is set if some destination has a manifest of the export. Otherwise the export is
	// known only from a commit record or a journal.
	HasManifest bool `json:"-"`

	// Unjournaled is the commit of the newest export, if only its destinations know it.
	Unjournaled *runstate.Begun `json:"-"`
}

// The values of Export.State, besides runstate.Done and runstate.Partial.
const (
	StateIncomplete = "incomplete" // committed, but not fully published
	StateDeleted    = "deleted"    // removed by forget or --overwrite
	StateLost       = "lost"       // a destination has lost it (see State), or only a journal knows it
)

// precedence orders the states. An export has the last one that applies to any of its parts.
var precedence = []string{string(runstate.Done), string(runstate.Partial), StateDeleted, StateIncomplete, StateLost}

// part is one commit of an export at one site (a directory, table or topic). An export has several
// parts if it has several destinations or tables, or commits at every checkpoint.
type part struct {
	site     *Site
	manifest *publish.Manifest // the stored manifest, or else the one that the commit implies
	stored   bool              // the site has the manifest
	member   bool              // the site holds some of the run's tables, below a root site
	state    string            // a value of Export.State
	ended    time.Time         // zero if unknown, and for a member
}

// Exports returns the exports in a scope, oldest first. An export without a commit record, a key or
// a position is listed only while it has a manifest.
func (scanner *Scanner) Exports(ctx context.Context, scope Scope, activity *Activity) ([]Export, error) {
	return scanner.newSurvey(scope, activity).exports(ctx)
}

// exports reads a new survey, returns its exports, and closes it.
func (v *Survey) exports(ctx context.Context) (exports []Export, _ error) {
	if _, err := v.read(ctx); err != nil {
		return nil, err
	}
	defer v.Close()

	var parts []*part
	width := min(len(v.Sites), batch.Width)
	for _, s := range v.Sites {
		if s.Err != nil {
			return nil, outcome.DestinationFailure(s.At.To, s.Err)
		}
		if s.Data != nil {
			width = max(width, s.Data.Wide())
		}
		parts = append(parts, s.parts()...)
	}

	err := batch.UntilError(ctx, len(parts), width, func(ctx context.Context, i int) error { return parts[i].examine(ctx) })
	if err != nil {
		return nil, err
	}

	byExport := map[runstate.Token][]*part{}
	for _, p := range parts {
		id := cmp.Or(p.manifest.Export, p.manifest.Run)
		byExport[id] = append(byExport[id], p)
	}
	for _, id := range slices.Sorted(maps.Keys(byExport)) {
		exports = append(exports, v.merge(ctx, id, byExport[id]))
	}
	if len(exports) > 0 {
		newest := &exports[len(exports)-1]
		_, isJournaled := v.Journaled[newest.Run]
		if mark := v.Marks[newest.Run]; mark != nil && !isJournaled {
			newest.Unjournaled = mark.Begun
		}
	}
	return exports, ctx.Err()
}

// LatestExports returns at least the last n exports of a job, oldest first. Of many tables, it reads
// the records of only those that show a loss.
func (scanner *Scanner) LatestExports(ctx context.Context, p *plan.Plan, n int) ([]Export, error) {
	// Some runs are checkpoints, failures or another job's, so widen the range until it has enough
	// exports or covers the whole history.
	for runs := 2 * n; ; runs *= 8 {
		scope := Scope{Job: p.Name, Plan: p, Since: scanner.sinceLatest(ctx, p, runs)}
		v := scanner.newSurvey(scope, &Activity{})
		v.onlyLosses = true

		exports, err := v.exports(ctx)
		if err != nil || len(exports) >= n || scope.Since == "" {
			return exports, err
		}
	}
}

// parts returns the commits in the scope that a site has, or should have.
func (s *Site) parts() (parts []*part) {
	if s.Rejects {
		return nil
	}

	for _, m := range s.Manifests {
		parts = append(parts, &part{site: s, manifest: m, stored: true})
	}
	for _, run := range s.Runs() {
		if state := s.survey.Commits[run]; state != nil && s.Manifests[run] == nil && state.Begun.MarkKey() != "" {
			parts = append(parts, &part{site: s, manifest: s.Expected(run)})
		}
	}
	return slices.DeleteFunc(parts, func(p *part) bool { return p.manifest.Rejects || !s.survey.Selects(s, p.manifest) })
}

// examine finds the part's state and end, which may take requests.
func (p *part) examine(ctx context.Context) (err error) {
	p.member = p.site.Root(p.manifest.Run) != nil
	p.state, err = p.findState(ctx)
	if err != nil {
		return outcome.DestinationFailure(p.site.At.To, err)
	}

	if !p.member {
		p.ended = p.findEnd(ctx)
	}
	return nil
}

// findState returns the value of Export.State that applies to this part alone.
func (p *part) findState(ctx context.Context) (string, error) {
	s, v := p.site, p.site.survey
	run := p.manifest.Run

	// A table can lose a run's rows and keep its manifest. Such a loss no longer counts once a later
	// run has loaded the whole table.
	if p.stored {
		loss, deleted, err := s.Loss(ctx, run)
		if deleted {
			return StateDeleted, nil
		}
		if loss != Present {
			if by, err := s.ReloadedBy(ctx, run); by == "" {
				return StateLost, err
			}
		}
		return string(p.manifest.Outcome), err
	}

	// The manifest is missing, so find out why from the run's other records.
	state := v.Commits[run]
	_, sameID := s.IndexIn(state.Begun)
	root := s.Root(run)
	switch {
	case root != nil && !sameID && root.Manifests[run] != nil && !root.Deleted(ctx, run):
		// The root still lists the table, but the table's destination was deleted or replaced.
		return StateLost, nil
	case root != nil:
		return string(runstate.Done), nil // the root's state applies
	case s.Forgetting[run] || s.Deleted(ctx, run) || s.Replaced(state.Begun):
		return StateDeleted, nil
	case s.Done(ctx, run):
		return string(p.manifest.Outcome), nil // the run finished, and its manifest was removed later
	case s.WentBack(ctx, state.Begun):
		return StateLost, nil
	case state.Ended == nil:
		return StateIncomplete, nil
	case !sameID || v.Marks[run] == nil:
		return StateLost, nil
	}

	// The run has ended under an older release, which wrote no done note.
	return string(state.Ended.Outcome), nil
}

// findEnd returns when the run ended, according to its journal or else to the modification time of
// its manifest. It returns the zero time if neither tells.
func (p *part) findEnd(ctx context.Context) time.Time {
	run := p.manifest.Run
	if r, ok := p.site.survey.Journaled[run]; ok && !r.Open() {
		return r.LastRecord().UTC()
	}

	if p.stored && p.site.Notes.Directory != nil {
		if f, err := p.site.Notes.Directory.File(ctx, runstate.ManifestName(run)); err == nil && !f.ModTime.Before(run.Began()) {
			return f.ModTime.UTC()
		}
	}
	return time.Time{}
}

// merge combines an export's commits at all sites into one Export. parts must not be empty.
func (v *Survey) merge(ctx context.Context, id runstate.Token, parts []*part) Export {
	x := Export{Run: id, State: string(runstate.Done), Began: id.Began()}
	if r, ok := v.Journaled[id]; ok {
		x.Began = r.View.Records[0].At.UTC()
	}

	for _, p := range parts {
		if slices.Index(precedence, p.state) > slices.Index(precedence, x.State) {
			x.State = p.state
		}
		x.HasManifest = x.HasManifest || p.stored
	}

	// A root's manifest covers its tables, so use the members only if the survey has no root.
	if roots := slices.DeleteFunc(slices.Clone(parts), func(p *part) bool { return p.member }); len(roots) > 0 {
		parts = roots
	}

	// Find the last commit, and count each run's rows once, however many sites have them.
	last, rows := parts[0], map[runstate.Token]int64{}
	for _, p := range parts {
		if !slices.Contains(x.To, p.site.At.To) {
			x.To = append(x.To, p.site.At.To)
		}
		order := cmp.Or(p.manifest.Checkpoint-last.manifest.Checkpoint, p.ended.Compare(last.ended))
		if order > 0 {
			last = p
		}
		rows[p.manifest.Run] = max(rows[p.manifest.Run], p.manifest.Rows)
	}
	for _, n := range rows {
		x.Rows += n
	}

	m := last.manifest
	x.Job = m.Job
	x.Key, x.Again = m.Key, m.Again
	x.Position = m.Position
	if OfTables(m) {
		x.Rows, x.Tables = v.totals(ctx, parts)
	}

	lacksFinalCheckpoint := m.Export != "" && !m.Final
	if lacksFinalCheckpoint && x.State == string(runstate.Done) {
		x.State = StateIncomplete
		if v.abandoned(last.site, m) {
			x.State = string(runstate.Partial)
		}
	}
	if x.State != StateIncomplete {
		x.Ended = last.ended
	}

	described := Describe(m)
	if state := v.Commits[m.Run]; state != nil {
		described = ownership.Recorded(state.Begun)
		x.Rows = plan.ReportedRows(state.Begun, x.Rows)
	}
	x.Variables = v.Owner.Variables(described)
	return x
}

// totals counts the rows and tables of a whole run of many tables, even if parts covers only some of
// the tables. It prefers the run's commit, and then the manifest of its root.
func (v *Survey) totals(ctx context.Context, parts []*part) (rows int64, tables int) {
	first := parts[0]
	if state := v.Commits[first.manifest.Run]; state != nil && first.manifest.Outcome == runstate.Done {
		return state.Rows(), len(state.Begun.Streams)
	}
	if whole := v.enclosingManifest(ctx, first.site, first.manifest); whole != nil {
		return whole.Rows, len(whole.Tables)
	}

	// Otherwise add up the tables that the parts list, counting each table once.
	byTable := map[string]int64{}
	for _, p := range parts {
		for _, t := range TablesOf(p.manifest) {
			byTable[t.Table] = max(byTable[t.Table], t.Rows)
		}
	}
	for _, n := range byTable {
		rows += n
	}
	return rows, len(byTable)
}

// abandoned reports whether an export that commits at every checkpoint will not continue after the
// commit of m, because its next run was aborted or a later export has followed it.
func (v *Survey) abandoned(s *Site, m *publish.Manifest) bool {
	if i := runstore.CurrentRun(v.Journals, m.Export); i >= 0 && v.Journals[i].Err == nil {
		if state := v.Journals[i].View.State; state.Decision == runstate.Abort && !state.Yielded() {
			return true
		}
	}

	state := v.Commits[m.Run]
	return state != nil && s.hasLaterExport(state.Begun, func(o *runstate.Begun) bool { return o.Again == m.Again })
}
