package tableset

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// MaskHistory is what the previous commit says about the columns that a job has masked.
type MaskHistory struct {
	Tables map[string]plan.TableRecord // by Table.Ref, including those that were never exported
	Commit *runstate.State             // nil if there is none
}

// records returns a record for each known table. A commit has none if only the job's entries had masks,
// or if an earlier release made it. No table could skip a mask then, so it had all those of its rule.
func (h MaskHistory) records(masks []string) map[string]*masking.Record {
	earlier := sync.OnceValues(h.rules)

	records := map[string]*masking.Record{}
	for ref, table := range h.Tables {
		if table.Masked != nil {
			records[ref] = table.Masked
			continue
		}

		switch rules, patterns := earlier(); {
		case table.Postponed != nil && table.Postponed.New: // it may have failed for lacking them
			records[ref] = &masking.Record{}
		case len(rules) == 0:
			records[ref] = &masking.Record{Columns: masks}
		default:
			rule := rules[patterns.choose(table.TableName())]
			records[ref] = &masking.Record{Columns: sourceMasks(rule.Select)}
		}
	}
	return records
}

// rules returns the rules of the commit, or none if they are unknown.
func (h MaskHistory) rules() ([]plan.TableRule, ruleSet) {
	if h.Commit == nil {
		return nil, ruleSet{}
	}

	then, _ := plan.Decode(h.Commit.Begun.Plan) // an unreadable plan has no rules
	patterns, _ := parseRules(then.Rules)       // the commit's run has parsed them
	return then.Rules, patterns
}

// ofListed returns the masked columns that each listed table is expected to have. One that is new under
// its name also inherits those of the table that it evidently was: one with its ID, or a vanished one
// with its name in another schema.
func (h MaskHistory) ofListed(tables []Table, records map[string]*masking.Record) map[string]masking.Record {
	isListed := map[string]bool{}
	for _, t := range tables {
		isListed[t.Ref] = true
	}
	refs := slices.Sorted(maps.Keys(h.Tables))

	expected := map[string]masking.Record{}
	for _, t := range tables {
		own, isKnown := h.Tables[t.Ref]
		if isKnown {
			expected[t.Ref] = *records[t.Ref]
		}
		if isKnown && own.ID == t.ID {
			continue
		}

		for _, ref := range refs {
			other := h.Tables[ref]
			wasRenamed := t.ID != "" && other.ID == t.ID
			wasMoved := !isKnown && !isListed[ref] && other.Name == t.Table

			// Without IDs, a new table may be one that has just vanished if it has all of that one's other columns.
			hasVanished := !isKnown && !isListed[ref] && other.Missing == ""
			others := records[ref].Others
			mayBeRenamed := t.ID == "" && hasVanished && len(others) > 0 && len(notAmong(others, t.Columns)) == 0

			if (wasRenamed || wasMoved || mayBeRenamed) && len(records[ref].Columns) > 0 {
				expected[t.Ref] = withMasked(*records[ref], expected[t.Ref].Columns)
			}
		}
	}
	return expected
}

// RecordOf returns the record of an export that has read some columns. numbered is nil, or has the rest.
func (m MaskedTable) RecordOf(read []runstate.Column, numbered *masking.Tracking) (r masking.Record) {
	if numbered != nil {
		r.Tracking = *numbered
	}

	masks := m.masks()
	for _, c := range read {
		for _, name := range convertedNames(m.Source, slices.Compact([]string{c.Name, cmp.Or(c.From, c.Name)}), masks) {
			if r.Follows[name] == "" && indexOfSpelling(masks, name) < 0 {
				r.Others = append(r.Others, name)
			} else if indexOfSpelling(r.Columns, name) < 0 {
				r.Columns = append(r.Columns, name)
			}
		}
	}
	return r
}

// Shared returns the record of some files with only those unmasked columns that every file has.
func (m MaskedTable) Shared(all masking.Record, layouts [][]string) masking.Record {
	shared := masking.Record{Others: all.Others}
	for _, name := range all.Columns {
		if indexOfSpelling(shared.Columns, name) < 0 {
			shared.Columns = append(shared.Columns, name)
		}
	}

	for _, names := range layouts {
		shared.Others = among(shared.Others, convertedNames(m.Source, names, m.masks()))
	}
	return shared
}
