package doctor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/stage"
)

// checkTables checks the source of a job of many tables. err is the result of opening it.
func (d *doctor) checkTables(ctx context.Context, x *Examined, err error) {
	var found export.Inspection
	if err == nil {
		found, err = d.examiner.InspectTables(ctx, &d.Request)
	}
	for _, t := range found.Stale {
		fix := "ignore this if it is intended, or exclude the table; otherwise check the role's privileges"
		if t.State == outcome.Postponed {
			fix = "remove the cause, and the table returns by itself"
		}
		x.Warn("tables", t.Table+" is "+t.Status(), fix)
		x.attribute(t.Table)
	}
	if d.tables = found.Tables; d.tables == nil {
		tryAll(ctx, x, "read", err)
		return
	}
	x.Pass("read", outcome.Count(int64(len(d.tables)), "table", "tables"))
	tryAll(ctx, x, "columns", err)

	diagnoses := make([]stage.Diagnosis, len(d.tables))
	batch.Each(ctx, len(d.tables), 1, func(ctx context.Context, i int) {
		t, own := &d.tables[i], &diagnoses[i]
		own.Checks = t.Review
		for _, w := range d.examiner.Sinks.Warnings(t.Plan) {
			own.WarnOf("columns", w, "ignore this if those readers are not used")
		}
		if diagnoser, ok := t.Source.(features.SourceDiagnoser); ok {
			diagnoser.Diagnose(ctx, own)
		}
	})

	merged := newMerger(x)
	for i, own := range diagnoses {
		d.estimate += d.tables[i].Bytes
		merged.add(d.tables[i].Plan.Source.Table, own.Checks)
	}
	merged.close()
}

// attribute records the tables that the last check is about.
func (x *Examined) attribute(tables ...string) {
	if x.Tables == nil {
		x.Tables = map[int][]string{}
	}
	x.Tables[len(x.Checks)-1] = tables
}

// tryAll is Try for an error that may list several problems. Each is a check of its own.
func tryAll(ctx context.Context, x *Examined, name string, err error) {
	problems, list := tablename.SplitErrors(err)
	if combined, ok := errors.AsType[outcome.Problems](err); ok {
		list = combined
		problems = combined.Unwrap()
	}
	if problems == nil {
		x.Try(name, err, fixAsNamed)
		return
	}

	// Beside the list and its heading, the error may have a problem of the whole server.
	rest := strings.TrimSpace(strings.Replace(err.Error(), list.Error(), "", 1))
	if rest != "" && !strings.HasSuffix(rest, ":") {
		x.Fail(name, rest, fixAsNamed)
	}

	for _, problem := range problems {
		text := advice.Textf("%v", problem)
		if next := outcome.FailedResult(problem).Next; next != nil {
			text = advice.Textf("%s: `%s`", text, next)
		}

		x.Report(name, message.Failf(outcome.FailedResult(problem).Cause().Code(), "%s", text).WithFix(fixAsNamed))
		if e, ok := errors.AsType[*tablename.Error](problem); ok {
			x.attribute(e.Table)
		}
	}
}

// checkRoot checks one of the plan's sinks, and the destination of every table under it.
func (d *doctor) checkRoot(ctx context.Context, sink int, root plan.Sink) Examined {
	x, files := Examined{Role: "sink", At: root.Written()}, root.Records == nil
	alone := d.Plan
	alone.Sinks, alone.Rules = []plan.Sink{root}, slices.Clone(alone.Rules)
	for i, rule := range alone.Rules {
		alone.Rules[i].Sinks = rule.Sinks[sink : sink+1]
	}
	if files {
		whole := *d
		whole.Plan = alone
		x = whole.checkSink(ctx, root)
		x.At = root.Written()
	} else if err := outcome.IgnoreAbsent(d.checkContents(ctx, &x, root)); x.Try("connection", err, fixAsNamed) {
		x.Guarantee, _ = d.examiner.Sinks.Guarantee(alone, d.Key) // the tables report the error
	}
	if x.Failed() { // every table would repeat it
		return x
	}

	members := make([]Examined, len(d.tables))
	checked := map[string]bool{root.To: true}
	width := batch.Width
	if files {
		width = 1 // tables may share a directory
	}
	batch.Each(ctx, len(d.tables), width, func(ctx context.Context, i int) {
		if ctx.Err() == nil {
			members[i] = d.checkMember(ctx, &d.tables[i], sink, checked)
		}
	})

	merged := newMerger(&x)
	for i, member := range members {
		merged.add(d.tables[i].Plan.Source.Table, member.Checks)
		x.Timing = cmp.Or(x.Timing, member.Timing)
	}
	merged.close()
	if !files {
		d.addRootFailures(ctx, &x, root)
	}
	return x
}

// checkMember checks one of a table's sinks. checked has the directories that were tested in full.
func (d *doctor) checkMember(ctx context.Context, t *export.InspectedTable, sink int, checked map[string]bool) (member Examined) {
	own := *d
	own.Plan = t.Plan
	own.changes = t.Changes
	if t.Resolved {
		own.schema, _ = t.Plan.Schema() // resolving has checked it
	}

	s := t.Plan.Sinks[sink]
	if s.Records != nil {
		return own.checkSink(ctx, s)
	}

	// A directory that is in use can have other permissions than its root.
	if dir := s.Place().To; !checked[dir] {
		if used, err := d.examiner.HasID(ctx, s.Place()); used || err != nil {
			checked[dir] = true
			return own.checkSink(ctx, s)
		}
	}

	if err := outcome.IgnoreAbsent(own.checkContents(ctx, &member, s)); err != nil {
		member.Fail("open", err.Error(), fixAsNamed)
	}
	return member
}

// addRootFailures checks a database's commit records, which may be in a schema that has none of the tables.
func (d *doctor) addRootFailures(ctx context.Context, x *Examined, root plan.Sink) {
	var own Examined
	d.diagnose(ctx, &own, root)
	for _, c := range own.Checks {
		isKnown := slices.ContainsFunc(x.Checks, func(other stage.Check) bool { return other.Fix.String() == c.Fix.String() })
		if !c.Fix.IsZero() && !c.Warning && !isKnown {
			x.Checks = append(x.Checks, c)
		}
	}
}

// merger adds the checks of many tables to one diagnosis. It lists equal results once.
type merger struct {
	*Examined
	passed   []stage.Check
	findings [][]stage.Check      // distinct, and grouped by Name and Warning
	tables   map[checkID][]string // that have each finding
}

// checkID is equal for the checks that say the same.
type checkID struct {
	name, detail, fix string
	warning           bool
}

func idOf(c stage.Check) checkID {
	return checkID{c.Name, c.Detail.String(), c.Fix.String(), c.Warning}
}

func newMerger(x *Examined) *merger {
	return &merger{Examined: x, tables: map[checkID][]string{}}
}

func (m *merger) add(table string, checks []stage.Check) {
	for _, c := range checks {
		if privilege, object, ok := strings.Cut(c.Name, " on "); ok && privilege == strings.ToUpper(privilege) {
			c.Name = privilege + " privilege" // so that the name is the same for all tables
			if !c.Fix.IsZero() {
				c.Detail = advice.Textf("on %s: %s", object, c.Detail)
			}
		}
		if !c.Fix.IsZero() {
			i := slices.IndexFunc(m.findings, func(all []stage.Check) bool { return all[0].Name == c.Name && all[0].Warning == c.Warning })
			if i < 0 {
				i, m.findings = len(m.findings), append(m.findings, nil)
			}
			id := idOf(c)
			m.tables[id] = append(m.tables[id], table)
			if len(m.tables[id]) == 1 {
				m.findings[i] = append(m.findings[i], c)
			}
		} else if i := slices.IndexFunc(m.passed, sameName(c)); i < 0 {
			m.passed = append(m.passed, c)
		} else if m.passed[i].Detail.String() != c.Detail.String() {
			m.passed[i].Detail = advice.Text{}
		}
	}
}

func sameName(c stage.Check) func(stage.Check) bool {
	return func(other stage.Check) bool { return other.Name == c.Name }
}

// close lists the checks that every table has passed, and then the findings.
func (m *merger) close() {
	for _, c := range m.passed {
		found := slices.ContainsFunc(m.findings, func(all []stage.Check) bool { return all[0].Name == c.Name })
		if !found && !slices.ContainsFunc(m.Checks, sameName(c)) {
			m.Checks = append(m.Checks, c)
		}
	}
	for _, all := range m.findings {
		for _, c := range all {
			tables := m.tables[idOf(c)]
			label := "table "
			if len(tables) > 1 {
				label = "tables "
			}

			c.Detail = advice.Textf("%s%s: %s", label, outcome.Abbreviate(tables), c.Detail)
			m.Checks = append(m.Checks, c)
			m.attribute(tables...)
		}
	}
}
