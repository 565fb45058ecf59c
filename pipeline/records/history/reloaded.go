package history

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// fullLoad is a table that a run has loaded in full, so that it needs no rows of earlier runs.
type fullLoad struct {
	sink   string // the identity of the destination table
	source string // the source table whose rows were all upserted; "" if the load left no other rows
}

// Reloads holds the latest run that has loaded each table in full. Such a run makes up for the lost
// rows of earlier runs.
type Reloads map[fullLoad]runstate.Token

// sourceOf identifies the database table that a plan reads, or returns "".
func sourceOf(p plan.Plan) string {
	if p.Source.Table == "" {
		return ""
	}
	return p.Source.Path + "\x00" + p.Source.Table
}

// ReplacesTable reports whether each export to a sink leaves only its own rows.
func ReplacesTable(s plan.Sink) bool {
	return s.ReplacesAll() || (s.Upserts() && s.Records.DeleteMissing)
}

// MakesUpFor reports whether a new run of p leaves no need for an earlier run's rows at an address.
func MakesUpFor(p plan.Plan, b *runstate.Begun, to string) bool {
	then, _ := plan.Decode(b.Plan) // an unreadable plan has no sinks
	hasAddress := func(s plan.Sink) bool { return s.To == to }
	now, was := slices.IndexFunc(p.Sinks, hasAddress), slices.IndexFunc(then.Sinks, hasAddress)
	if now < 0 || was < 0 {
		return false
	}

	// Upserts restore the earlier rows only if the run reads the same tables, with a filter that
	// does not vary between runs.
	sameTable := sourceOf(p) != "" && sourceOf(p) == sourceOf(then)
	readsAll := (p.ManyTables() || sameTable) && len(p.FilterVariables()) == 0
	for _, s := range p.SinksUnder(now) {
		switch {
		case ReplacesTable(s), s.Replace == plan.ReplaceOurs, s.Upserts() && readsAll:
			// The run writes the whole table or file again.
		case s.Scoped() && s.ReplaceWhere().Covers(then.Sinks[was].ReplaceWhere()):
		// The run replaces at least the part of the table that the earlier run wrote.
		default:
			return false
		}
	}
	return true
}

// CatchesUp reports whether each key of a job makes the earlier keys unnecessary, because every run
// writes all rows again to the same addresses.
func CatchesUp(p plan.Plan) bool {
	readsAll := (p.ManyTables() || p.Source.Table != "") && len(p.FilterVariables()) == 0
	for i, root := range p.RowSinks() {
		for _, s := range p.SinksUnder(i) {
			upsertsAll := s.Upserts() && readsAll
			replaces := ReplacesTable(s) || s.Replace == plan.ReplaceOurs || upsertsAll
			if !replaces || root.Template != "" {
				return false
			}
		}
	}
	return len(p.Sinks) > 0
}

// Add records the tables that a completed run has loaded in full. For a run of many tables, b must
// be the view of a single table (see Views).
func (r Reloads) Add(b *runstate.Begun) {
	p, _ := plan.Decode(b.Plan) // an unreadable plan has no sinks
	whole := p.Incremental == nil && p.Where == "" && b.Chain == nil && sourceOf(p) != ""

	for i, s := range p.Sinks[:min(len(p.Sinks), len(b.Sinks))] {
		reload := fullLoad{sink: b.Sinks[i].Identity}
		switch {
		case ReplacesTable(s):
		// The load makes up for earlier rows from any source.
		case s.Upserts() && whole:
			reload.source = sourceOf(p)
		default:
			continue
		}
		r[reload] = max(r[reload], b.Run)
	}
}

// After returns the latest later run that makes up for all rows that b wrote to one of its sinks, or
// "". b is a run of one table, or the view of a single table.
func (r Reloads) After(b *runstate.Begun, sink int) runstate.Token {
	p, _ := plan.Decode(b.Plan) // an unreadable plan has no source
	id := b.Sinks[sink].Identity
	if latest := max(r[fullLoad{id, ""}], r[fullLoad{id, sourceOf(p)}]); latest > b.Run {
		return latest
	}
	return ""
}

// ReloadedBy returns a run that has loaded the whole table after the given one and is not lost, or "".
func (s *Site) ReloadedBy(ctx context.Context, run runstate.Token) (runstate.Token, error) {
	state, i := s.Commit(run)
	isKnown := state != nil || s.isPrunedMirrorRun(run)
	if !isKnown || s.Records == nil || s.Data == nil {
		return "", nil
	}

	// Collect the site's full loads once, from the runs that have output and lost none of it.
	s.findReloads.Do(func() {
		s.reloads = Reloads{}
		for run, m := range s.Manifests {
			if len(m.Artifacts) > 0 && len(m.Lost) == 0 {
				if state, _ := s.Commit(run); state != nil {
					s.reloads.Add(state.Begun)
				}
			}
		}
	})

	// A mirror that has lost rows gets no changes until it is copied again, so any later rows imply
	// a full load.
	var by runstate.Token
	if s.Mirrors() {
		by = s.lastLoadAfter(run)
	} else {
		by = s.reloads.After(state.Begun, i)
	}
	if by == "" {
		return "", nil
	}

	if loss, err := tableState(ctx, s.Data, by); loss != Present || err != nil {
		return "", err
	}
	return by, nil
}

// RecopiedAfter reports whether the site is a mirror that was created and copied again after a run.
func (s *Site) RecopiedAfter(run runstate.Token) bool {
	// The identity that the table had is no longer known, and gc may be about to delete the rest of the run.
	if s.isPrunedMirrorRun(run) {
		return s.lastLoadAfter(run) != ""
	}

	state := s.survey.Commits[run]
	if state == nil || !s.Mirrors() {
		return false
	}

	i, same := s.IndexIn(state.Begun)
	return i >= 0 && !same && s.lastLoadAfter(run) != ""
}

// lastLoadAfter returns the latest run after the given one whose manifest at the site has rows and
// declares nothing lost. It returns "" if there is none.
func (s *Site) lastLoadAfter(run runstate.Token) (last runstate.Token) {
	for later, m := range s.Manifests {
		if later > max(run, last) && m.Rows > 0 && len(m.Lost) == 0 {
			last = later
		}
	}
	return last
}
