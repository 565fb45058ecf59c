package retention

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// Retention selects the exports to keep. An export is kept if any rule keeps it. A zero field
// disables its rule.
type Retention struct {
	Last   int           // keep this many of the newest
	Within time.Duration // keep those started within this time of the newest
	Key    string        // keep all except those of this key

	ByKeyDate bool // Last and Within go by the date in an export's key, not by its start
}

// dateOf returns the time by which the rules judge an export. It is zero for a key without a date.
func (keep Retention) dateOf(s *Export) time.Time {
	if !keep.ByKeyDate {
		return s.Run.Began()
	}
	key, _ := datekey.Parse(s.Key)
	return key.Time
}

// since returns the start of the period that Within keeps.
func (keep Retention) since(newest *Export, now time.Time) time.Time {
	if keep.dateOf(newest).After(now) {
		return now.Add(-keep.Within)
	}
	return keep.dateOf(newest).Add(-keep.Within)
}

// reason returns the rule that keeps an export, given the newer ones that count, or "" if none does.
func (keep Retention) reason(s *Export, newer []*Export, now time.Time) string {
	switch {
	case len(newer) < keep.Last:
		return fmt.Sprintf("number %d of the last %d", len(newer)+1, keep.Last)
	case keep.Within > 0 && (len(newer) == 0 || !keep.dateOf(s).Before(keep.since(newer[0], now))):
		return "within the retention period"
	}
	return ""
}

// Export is a run's published output, as its manifests describe it.
type Export struct {
	Run       runstate.Token `json:"run"`
	Key       string         `json:"key,omitempty"`
	Again     int            `json:"again,omitempty"`
	Tables    int            `json:"table_count,omitempty"` // of a job that exports many
	Artifacts int            `json:"artifacts"`
	Rows      int64          `json:"rows"`
	Bytes     int64          `json:"bytes"`
	To        []string       `json:"to"`
	Kept      string         `json:"kept,omitempty"`      // the reason for keeping it; "" means delete
	Forgotten bool           `json:"forgotten,omitempty"` // it was deleted
	Left      []string       `json:"left,omitempty"`      // files that were not deleted, with reasons
	AwaitedBy *Awaited       `json:"awaited_by,omitempty"`

	parts   []exportPart
	verdict ownership.Verdict
}

// Forget returns a job's exports, newest first, and if do is set deletes those that keep does not
// select. If spec is nil, the destinations come from the job's runs. After an error it returns the
// progress so far, and can be called again.
func Forget(ctx context.Context, scanner *history.Scanner, job string, spec *plan.Plan, keep Retention, do bool) ([]Export, error) {
	found, err := scanner.ScanForDeletion(ctx, job, spec)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	f := &retention{Survey: found, runs: slices.Concat(found.Journals, found.Claimed),
		rowSinks: map[runstate.Token]int{}, successors: successorsOf(found.Commits)}
	if err := f.findSinks(); err != nil {
		return nil, err
	}
	if err := f.collect(ctx); err != nil {
		return nil, err
	}
	f.choose(keep)
	if err := f.checkKey(keep.Key); err != nil {
		return nil, err
	}
	f.warnUnclaimed()
	if err := f.keepUnloaded(ctx); err != nil {
		return nil, err
	}
	for i := range f.exports {
		if err := f.exports[i].keepIfLinked(ctx, f.Log); err != nil {
			return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Undeletable)
		}
	}
	if len(f.tables) > 0 && slices.ContainsFunc(f.exports, func(s Export) bool { return s.Kept == "" }) {
		message.Warnf("not_deleted", "only files are deleted; the job's tables and topics keep their rows").
			Log(f.Log, "destinations", outcome.Abbreviate(f.tables))
	}
	if !do {
		return f.exports, nil
	}

	defer f.SaveCache() // after the deletion, which may free the space for it
	if err := f.forgetAll(ctx); err != nil {
		return f.exports, outcome.Failf(outcome.Unavailable, nil, "%w; repeat the command to delete the rest", err).
			Because(cause.Undeletable)
	}
	return f.exports, nil
}

// retention is the state of one Forget call.
type retention struct {
	*history.Survey
	runs     []runstore.Entry       // of the job, and those that it claims
	sinks    []plan.Sink            // the job's directories and single files, possibly as templates
	tables   []string               // its tables and topics
	rowSinks map[runstate.Token]int // how many of them have the rows of each run in the state
	exports  []Export
	read     sync.Map // cache of retention.manifest: manifestAt to *publish.Manifest

	successors map[runstate.Token][]map[string]bool // see successorsOf
}

// add merges one manifest into its export.
func (f *retention) add(p exportPart) {
	m := p.manifest
	id := p.export()
	i := slices.IndexFunc(f.exports, func(s Export) bool { return s.Run == id })
	if i < 0 {
		f.exports = append(f.exports, Export{Run: id, Key: m.Key, Again: m.Again, To: []string{}})
		i = len(f.exports) - 1
	}
	s := &f.exports[i]
	if i := slices.IndexFunc(s.parts, func(o exportPart) bool { return o.at == p.at && o.manifest.Run == m.Run }); i >= 0 {
		s.parts[i].begun = false // both the forget note and the manifest exist, so nothing was deleted yet
		return
	}
	s.parts = append(s.parts, p)
	if !slices.Contains(s.To, p.address()) {
		s.To = append(s.To, p.address())
	}
	s.Artifacts, s.Bytes = s.Artifacts+len(m.Artifacts), s.Bytes+m.Bytes
	for _, t := range m.Tables {
		if t.To != "." {
			s.Artifacts += len(t.Artifacts)
		}
	}
	s.Tables = max(s.Tables, len(m.Tables))
	var rows int64 // of all checkpoints at this destination
	for _, o := range s.parts {
		if o.at == p.at && !o.manifest.Rejects {
			rows += o.manifest.Rows
		}
	}
	s.Rows = max(s.Rows, rows)
}

// choose sorts the exports and marks those to keep.
func (f *retention) choose(keep Retention) {
	runs, now := f.runs, f.Retry.Now()
	slices.SortFunc(f.exports, func(a, b Export) int {
		return cmp.Or(keep.dateOf(&b).Compare(keep.dateOf(&a)), cmp.Compare(b.Run, a.Run))
	})
	complete := map[string][]*Export{} // by series, newest first
	for i := range f.exports {
		s := &f.exports[i]
		s.verdict = f.Owner.Classify(f.describe(s.parts))
		series := f.seriesOf(s)
		kept := complete[series]
		known := runstore.CurrentRun(runs, s.Run)
		begun := slices.ContainsFunc(s.parts, func(p exportPart) bool { return p.begun })
		date := keep.dateOf(s)
		future := clockskew.InFuture(date, now)
		switch {
		case s.verdict.Relation != ownership.Own:
			s.Kept = s.verdict.Why.String()
			continue
		case begun:
		case known >= 0 && runs[known].Open():
			s.Kept = "the run is incomplete"
		case known < 0 && !s.parts[0].superseded && f.mayBeOpen(s):
			s.Kept = "the run may be in progress elsewhere"
		case keep.Key != "":
			if s.Key != keep.Key {
				s.Kept = "different key"
			}
		case date.IsZero():
			s.Kept = "its key has no date"
		case future:
			s.Kept = "dated in the future, so it is not counted"
		default:
			s.Kept = keep.reason(s, kept, now)
			if len(kept) < keep.Last && len(s.verdict.Unset) > 0 {
				s.Kept += " with " + strings.Join(s.verdict.Unset, ", ")
			}
		}
		if !begun && !future && f.counts(s) && (known < 0 || !runs[known].Open()) {
			complete[series] = append(kept, s)
		}
	}
	if keep.Key == "" {
		for _, series := range complete {
			keep.applyPerTable(series, now)
			if !keep.ByKeyDate {
				f.keepLatestDates(series)
			}
		}
		f.warnSingletons(complete, keep)
	}
}

// applyPerTable applies the rules to each table's own runs in a series, which is sorted newest first.
// An incremental run holds only the tables that had new rows, so it does not make up for older runs of
// the other tables.
func (keep Retention) applyPerTable(series []*Export, now time.Time) {
	newer := map[string][]*Export{} // by table
	for _, s := range series {
		for _, table := range s.incrementalTables() {
			if reason := keep.reason(s, newer[table], now); s.Kept == "" && reason != "" {
				s.Kept = reason + " for " + table
			}
			newer[table] = append(newer[table], s)
		}
	}
}

// incrementalTables returns the sorted names of the tables to which an incremental run has added rows.
func (s *Export) incrementalTables() (tables []string) {
	for _, p := range s.parts {
		for _, t := range p.manifest.Tables {
			if t.Rows > 0 && !p.manifest.Rejects && cmp.Or(t.Position, p.manifest.Position) != "" {
				tables = append(tables, t.Table)
			}
		}
	}

	slices.Sort(tables)
	return slices.Compact(tables)
}

var dateKey = regexp.MustCompile(`(19|20)\d\d[-/]?[01]\d`)

// keepLatestDates protects recent data from a backfill. If the rules keep n exports with a date in
// their key, it also keeps the n with the latest dates.
func (f *retention) keepLatestDates(series []*Export) {
	dates, n := map[*Export]string{}, 0
	for _, s := range series {
		if at := dateKey.FindStringIndex(s.Key); at != nil {
			dates[s] = s.Key[at[0]:]
			if s.Kept != "" {
				n++
			}
		}
	}
	slices.SortStableFunc(series, func(a, b *Export) int { return cmp.Compare(dates[b], dates[a]) })
	for _, s := range series[:n] {
		if s.Kept == "" {
			s.Kept = "among the latest by key"
			message.Warnf("key_order", "exports ran out of key order, so the latest keys are kept as well as the latest runs").
				Log(f.Log, "key", s.Key)
		}
	}
}

// counts reports whether an export has rows and a complete manifest at every row sink.
func (f *retention) counts(s *Export) bool {
	sinks := 0
	for _, p := range s.parts {
		if p.manifest.Outcome != runstate.Done || p.superseded {
			return false
		}
		if !p.manifest.Rejects && p.final() {
			sinks++
		}
	}
	return s.Rows > 0 && sinks >= cmp.Or(f.rowSinks[s.Run], countRowSinks(f.sinks))
}

// mayBeOpen reports whether an unknown run may still be publishing: it is recent, and a destination
// lacks its manifest.
func (f *retention) mayBeOpen(s *Export) bool {
	if f.Retry.Now().Sub(s.Run.Began()) >= plan.DefaultMaxRun+plan.DefaultMaxDowntime+sinks.Recovery {
		return false
	}
	return slices.ContainsFunc(f.sinks, func(sink plan.Sink) bool {
		return !slices.ContainsFunc(s.parts, func(p exportPart) bool { return p.final() && p.isAt(sink) }) &&
			slices.ContainsFunc(f.Sites, func(at *history.Site) bool {
				return at.Under == "" && (at.Exists() || at.Err != nil) && exportPart{at: at, manifest: s.parts[0].manifest}.isAt(sink)
			})
	})
}
