package tableset

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Planner gives each table of a job its own plan.
type Planner struct {
	Plan    plan.Plan // with Source.Tables
	Key     string
	Run     runstate.Token
	Backend func(to string) (stage.Backend, error)
	// These are of the previous commit, by Table.Ref: what it handed on, and each table's view of it.
	Records  map[string]plan.TableRecord
	Previous map[string]*runstate.State

	Masks  Masks
	Copies map[string]bool // by Table.Ref, the tables that an earlier attempt has found to need a new copy
}

// Planned is a job's tables.
type Planned struct {
	Tables      []Request // without Low
	UnusedRules []UnusedRule
	Notice      string // names the tables that begin to use a Fallback, if any
	// Problems lists everything that keeps the tables from being exported.
	Problems []error
}

// UnusedRule is a pattern of a rule that applies to no table.
type UnusedRule struct {
	Pattern   string
	Restricts bool // the rule has its own choice of columns or rows
}

// PlanTables applies the job's rules to a listing.
func (p Planner) PlanTables(listing Listing) (planned Planned) {
	if len(listing.Tables) == 0 {
		text := "no table matches " + strings.Join(p.Plan.Source.Tables, ", ")
		if excluded := p.Plan.Source.ExcludeTables; len(excluded) > 0 {
			text += " apart from the excluded " + strings.Join(excluded, ", ")
		}
		planned.Problems = append(planned.Problems, cause.MissingTable.Mark(errors.New(text+"; "+patternAdvice)))
	}
	rules, err := parseRules(p.Plan.Rules)
	if err != nil {
		return Planned{Problems: []error{err}}
	}
	planned.Problems = append(planned.Problems, p.Masks.Problems...)
	var total int64
	for _, t := range listing.Tables {
		total += t.Bytes
	}
	targets := map[string]string{}
	var refused, announced []misfit
	for _, t := range p.exportedFirst(listing.Tables) {
		rule := p.Plan.Rules[rules.choose(t.Name)]
		if masked, hasMasks := p.Masks.Selects[t.Ref]; hasMasks {
			rule.Select = masked
		}
		t.PrimaryKey = t.chooseKey(p.Plan.WithRule(rule), p.historyOf(t))
		m, record := p.findMisfit(t, rule), p.Records[t.Ref]
		switch {
		case m.lacks == "" || t.Unreadable != nil:
		case !m.automatic:
			refused = append(refused, m)
		case m.deletesKept:
			planned.Problems = append(planned.Problems, tablename.Blame(t.Ref, refusal([]misfit{m}, len(p.Plan.Rules) > 1)))
		case m.fallback == Replace && !record.Replaced, m.fallback == UpsertAll && record.Position != nil:
			announced = append(announced, m)
		}
		own, err := p.planTable(t, m.fallback.apply(rule), total)
		for _, s := range own.RowSinks() {
			if other, taken := targets[s.To]; taken && err == nil {
				err = fmt.Errorf("it has the same destination as %s, %s; put {schema} in the destination, or exclude one of them", other, s.To)
			}
			targets[s.To] = cmp.Or(targets[s.To], t.Ref)
		}
		for _, err := range []error{t.Unreadable, err} {
			if err != nil {
				planned.Problems = append(planned.Problems, tablename.Wrap(t.Ref, err))
			}
		}
		planned.Tables = append(planned.Tables, Request{Table: t, Plan: own, Replaced: m.fallback == Replace && m.lacks != ""})
	}
	slices.SortFunc(planned.Tables, func(a, b Request) int { return cmp.Compare(a.Table.Ref, b.Table.Ref) })
	if refused != nil { // first, because a long list of problems is cut short
		planned.Problems = slices.Insert(planned.Problems, 0, refusal(refused, len(p.Plan.Rules) > 1))
	}
	planned.Notice = notice(announced)
	planned.UnusedRules = rules.unused(p.Plan.Rules)
	return planned
}

// exportedFirst puts new tables last, so that none takes the destination of a table that the job has exported.
func (p Planner) exportedFirst(tables []Table) (ordered []Table) {
	var added []Table
	for _, t := range tables {
		if _, exported := p.Records[t.Ref]; exported {
			ordered = append(ordered, t)
		} else {
			added = append(added, t)
		}
	}
	return append(ordered, added...)
}

// SinksOf returns the destinations of a table that the source no longer has, or nil if the job's
// present rules give it none.
func (p Planner) SinksOf(t Table) []plan.Sink {
	rule, err := RuleOf(p.Plan, t.Name)
	if err != nil {
		return nil
	}
	own, _ := p.planTable(t, Replace.apply(rule), 0) // which needs no key; it is not exported
	return own.RowSinks()
}

const patternAdvice = "check the names, their case and the role's privileges. Wildcards do not select views"

// Unmatched returns the problem with a pattern that selects nothing, although others do.
func Unmatched(pattern string) error {
	return cause.MissingTable.Mark(fmt.Errorf("no table matches %s; %s", pattern, patternAdvice))
}

// ruleSet holds the patterns of each rule, and which of them have applied to a table.
type ruleSet struct {
	patterns [][]tablename.Pattern
	used     map[[2]int]bool
}

func parseRules(all []plan.TableRule) (ruleSet, error) {
	rules := ruleSet{used: map[[2]int]bool{}}
	for _, rule := range all {
		patterns, err := tablename.ParseAll(rule.Match)
		if err != nil {
			return rules, err
		}
		rules.patterns = append(rules.patterns, patterns)
	}
	return rules, nil
}

// choose returns the index of a table's rule.
func (r ruleSet) choose(name tablename.Name) int {
	for i, patterns := range r.patterns {
		found := false
		for j, pattern := range patterns {
			if pattern.Match(name) {
				r.used[[2]int{i, j}], found = true, true
			}
		}
		if found {
			return i
		}
	}
	return len(r.patterns) - 1
}

func (r ruleSet) unused(all []plan.TableRule) (unused []UnusedRule) {
	for i, patterns := range r.patterns {
		for j, pattern := range patterns {
			if !r.used[[2]int{i, j}] {
				unused = append(unused, UnusedRule{pattern.String(), restricts(all[i], all[len(all)-1])})
			}
		}
	}
	return unused
}

// restricts reports whether a rule may leave out columns or rows that the job's last rule exports.
func restricts(rule, rest plan.TableRule) bool {
	own, others := slices.Concat(rule.Columns, rule.Selected), slices.Concat(rest.Columns, rest.Selected)
	return len(own) > 0 && !slices.Equal(own, others) || rule.Where != "" && rule.Where != rest.Where || rule.Select != "" && rule.Select != rest.Select
}

// planTable returns the plan of one table. total is the size of all.
func (p Planner) planTable(t Table, rule plan.TableRule, total int64) (_ plan.Plan, err error) {
	own := p.Plan.WithRule(rule)
	own.Source.Table, own.Source.Params = t.Ref, maps.Collect(maps.All(own.Source.Params))
	own.Source.Params[plan.VarSchema], own.Source.Params[plan.VarTable] = t.Schema, t.Table
	own.Vars = own.RunVars(p.Key, p.Run)
	own.Rerun = nil
	own.Given = nil
	own.MinRows = 0
	own.ExpectRows = nil
	own.OnEmpty = plan.EmptySkip
	for i, root := range p.Plan.Of(p.Run).RowSinks() {
		if own.Sinks[i], err = p.member(root, own.Sinks[i], exportedAs(t, own)); err != nil {
			return plan.Plan{}, err
		}
	}
	// A table that is larger than one reader's share is divided.
	own.Subtasks = max(1, int(float64(own.Subtasks)*float64(t.Bytes)/float64(max(total, 1))))
	if own.Serial() {
		own.Subtasks = 1
	}
	if p.Plan.Incremental != nil && own.Incremental == nil && slices.ContainsFunc(own.RowSinks(), accumulates) {
		return own, errors.New("it has no cursor, so every run of this incremental job would add all its rows again; give it a cursor, use mode replace or upsert, or exclude it")
	}
	checked := own
	checked.Overwrite = false // that is a matter of the whole export
	return own.Of(p.Run), cmp.Or(checked.CheckModes(p.Key, 0), own.CheckValues(p.Key, p.Run))
}

func accumulates(s plan.Sink) bool { return s.Records == nil || s.Appends() }

// member returns a table's sink, given that of its rule.
func (p Planner) member(root, s plan.Sink, t stage.SourceTable) (plan.Sink, error) {
	s.Under, s.Tables = root.To, ""
	if s.Records != nil {
		backend, err := p.Backend(s.To)
		if err != nil {
			return s, err
		}
		s.URL = root.URL
		s.URLEnv = root.URLEnv
		s.Route = root.Route
		s, err = Member(backend, s, root.Tables, t)
		if err != nil || !s.Appends() || !loadsWholeTables(p.Plan, p.Key) {
			return s, err
		}
		return constrained(backend, s, t)
	}
	values := map[string]string{plan.VarSchema: escape(t.Schema), plan.VarTable: escape(t.Name)}
	fill := func(text string) string { return plan.Expand(text, func(name string) string { return values[name] }) }
	s.To, s.Template = fill(s.To), fill(s.Template)
	if s.ManifestTo != nil {
		s.ManifestTo = new(*s.ManifestTo)
		s.ManifestTo.To = fill(s.ManifestTo.To)
	}
	return s, stage.CheckFinal(s.Place().File)
}

// Member returns a sink that is a table, with the place and capabilities of one member of a table set.
func Member(backend stage.Backend, s plan.Sink, template string, t stage.SourceTable) (plan.Sink, error) {
	if backend.TableSets == nil {
		return s, fmt.Errorf("the %s backend cannot receive many tables in one job", backend.Name)
	}
	at, err := backend.TableSets.Member(s.Place(), template, t)
	if err != nil {
		return s, err
	}
	at.Under = s.Under
	s.To = at.To
	s.Reach = at.Reach
	s.Shape = at.Shape
	s.Records = new(backend.Capabilities(at))
	return s, nil
}

// escape makes a name one path segment, as in a Hive partition. A leading dot is escaped too.
func escape(name string) string {
	escaped := string(runstate.AppendFolder(nil, "", []byte(name))[len("="):])
	if rest, hidden := strings.CutPrefix(escaped, "."); hidden {
		return "%2E" + rest
	}
	return escaped
}

// exportedAs describes a table in terms of the columns that its plan exports.
func exportedAs(t Table, p plan.Plan) stage.SourceTable {
	out := stage.SourceTable{Schema: t.Schema, Name: t.Table, PrimaryKey: exportedNames(t.PrimaryKey, p)}
	for _, name := range t.NotNull {
		if as := p.ExportedName(name); as != "" && !t.nullsZeroDates(name, p) {
			out.NotNull = append(out.NotNull, as)
		}
	}
	return out
}
