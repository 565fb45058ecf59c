package findings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// A column is dropped after the commit that stops writing it, so no commit knows whether that has
// succeeded. The commit only names the columns, and the destination says which of them are left.

// formerColumns are the columns that a job should have dropped from one destination table.
type formerColumns struct {
	member string // "" for a job's only table
	sink   plan.Sink
	names  []string
}

// AddLeftoverColumns adds the findings of LeftoverColumns to a result. If they are incomplete, it clears
// r.Reviewed, so that the recorded ones do not count as repaired.
func AddLeftoverColumns(ctx context.Context, scanner *history.Scanner, p plan.Plan, s *runstate.State, r *outcome.Result) {
	found, complete := LeftoverColumns(ctx, scanner, p, s)
	r.Findings = append(r.Findings, found...)
	r.Reviewed = r.Reviewed && complete
}

// LeftoverColumns returns a finding for each table that still has columns which follow should have
// dropped. p is the job as it is now, and s is its latest commit, or nil. Tables that have not lost a
// column cost no request. If one cannot be read, it warns, and complete is false.
func LeftoverColumns(ctx context.Context, scanner *history.Scanner, p plan.Plan, s *runstate.State) (_ []health.Finding, complete bool) {
	if !p.Follow || s == nil {
		return nil, true
	}

	var tables []formerColumns
	if p.ManyTables() {
		tables = formerColumnsOfMembers(scanner, p, s)
	} else {
		tables = formerColumnsOfOnlyTable(p, s)
	}

	found := make([][]health.Finding, len(tables))
	failures := make([]error, len(tables))
	batch.Each(ctx, len(tables), batch.Width, func(ctx context.Context, i int) {
		found[i], failures[i] = tables[i].check(ctx, scanner)
	})

	err := cmp.Or(failures...)
	if err != nil {
		message.Warnf("check_skipped", "cannot check whether the columns that no longer get values were dropped").
			Log(scanner.Log, "error", err)
	}
	return slices.Concat(found...), err == nil
}

func formerColumnsOfOnlyTable(p plan.Plan, s *runstate.State) (tables []formerColumns) {
	committed, _ := plan.Decode(s.Begun.Plan) // an unreadable plan has written nothing
	written := committed.Resolved.Written
	if written == nil || len(written.Former) == 0 {
		return nil
	}

	for _, sink := range p.Of(s.Begun.Run).RowSinks() {
		if dropsColumns(sink) {
			tables = append(tables, formerColumns{sink: sink, names: written.Former})
		}
	}
	return tables
}

func formerColumnsOfMembers(scanner *history.Scanner, p plan.Plan, s *runstate.State) (tables []formerColumns) {
	h := plan.HistoryOf(s.Begun)
	if h == nil {
		return nil
	}

	planner := tableset.Planner{Plan: p, Key: s.Begun.Key, Run: s.Begun.Run, Backend: scanner.Catalog.Backend}
	selects := p.TableSelector()
	for _, r := range h.Tables {
		hasLostColumns := r.Written != nil && len(r.Written.Former) > 0
		if !hasLostColumns || r.Missing != "" || !selects(r) {
			continue
		}

		// SinksOf turns every upsert into a replace, as the job does for a table without a key.
		rule, _ := tableset.RuleOf(p, r.TableName()) // with invalid rules, SinksOf returns nothing
		for i, sink := range planner.SinksOf(tableset.Table{Name: r.TableName(), Ref: r.Table}) {
			loaded := rule.Sinks[i]
			if r.Replaced {
				loaded = sink
			}
			if dropsColumns(loaded) {
				tables = append(tables, formerColumns{member: r.Table, sink: sink, names: r.Written.Former})
			}
		}
	}
	return tables
}

// dropsColumns reports whether follow drops the columns that a sink no longer gets. Other tables keep
// them on purpose, because their earlier rows stay, or because their definition is the user's.
func dropsColumns(s plan.Sink) bool {
	if s.Records == nil || s.Reach["create_table"] != true {
		return false
	}
	return s.Mirrors() || s.ReplacesAll() || s.Records.DeleteMissing
}

// check returns the table's finding, if it has one.
func (t formerColumns) check(ctx context.Context, scanner *history.Scanner) ([]health.Finding, error) {
	backend, err := scanner.Catalog.Backend(t.sink.To)
	if err != nil {
		return nil, err
	}

	// Where a commit can change the definition, nothing stands in the way of a drop.
	_, canDrop := backend.Tables.(features.Redefiner)
	_, dropsInCommit := backend.Tables.(features.CommitRedefiner)
	if !canDrop || dropsInCommit {
		return nil, nil
	}

	defer stall.Wait(ctx, "read the columns of destination", t.sink.To)()
	at := scanner.Sinks.Localize(t.sink.Place())
	columns, err := backend.Tables.Describe(ctx, at)
	if err != nil {
		return nil, outcome.DestinationFailure(t.sink.To, err)
	}

	var left []string
	for _, c := range columns {
		if slices.Contains(t.names, c.Name) {
			left = append(left, c.Name)
		}
	}
	if len(left) == 0 {
		return nil, nil
	}

	var views map[string][]string
	if finder, ok := backend.Tables.(features.ViewFinder); ok {
		views, err = finder.FindViews(ctx, at)
		if err != nil {
			return nil, outcome.DestinationFailure(t.sink.To, err)
		}
	}
	return []health.Finding{t.finding(left, views)}, nil
}

// finding describes the columns that are left. views has the table's views, by column.
func (t formerColumns) finding(left []string, views map[string][]string) health.Finding {
	var blocking []string
	for _, name := range left {
		blocking = append(blocking, views[name]...)
	}
	slices.Sort(blocking)

	names := strings.Join(left, ", ")
	remedy := fmt.Sprintf("Queries see old values or NULL. Drop %s from %s", names, t.sink.To)
	if len(blocking) > 0 {
		remedy += ", after changing or dropping these views: " + strings.Join(slices.Compact(blocking), ", ")
	}

	return health.Finding{
		Kind:     health.LeftoverColumn,
		Table:    t.member,
		Count:    1,
		Cause:    "its destination has columns that no longer get values: " + outcome.Abbreviate(left),
		Remedy:   remedy,
		Evidence: names,
	}
}
