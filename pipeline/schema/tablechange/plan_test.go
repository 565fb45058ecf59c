package tablechange

import (
	"cmp"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

var (
	policies = []Policy{Fail, Add, Evolve, Follow}

	int32Type  = columnar.Type{Kind: columnar.Int32}
	int64Type  = columnar.Type{Kind: columnar.Int64}
	stringType = columnar.Type{Kind: columnar.String}
)

// load is a way to write one of many tables, which the job has created.
type load struct {
	name     string // as in the manual
	records  stage.Capabilities
	position Position
}

var (
	appended = load{"Appended", stage.Capabilities{}, Cursor}
	replaced = load{"Replaced", stage.Capabilities{Replaces: true}, NoPosition}
	upserted = load{"Upserted", stage.Capabilities{PrimaryKey: []string{"id"}}, Cursor}
	mirrored = load{"Mirror", stage.Capabilities{PrimaryKey: []string{"id"}, Mirrors: true}, Log}
	loads    = []load{appended, replaced, upserted, mirrored}
)

// unchanged returns the input for a source and table with the columns id, n and s, where id is the key.
func unchanged(policy Policy, l load) Input {
	sink := plan.Sink{Under: "root", Reach: map[string]any{"create_table": true}, Records: &l.records}
	in := Input{
		Job:     Job{Policy: policy, Position: l.position, fromTable: true, onlyMirrors: sink.Mirrors(), onlyUpserts: sink.Upserts()},
		Table:   Table{Sink: sink},
		Source:  []columnar.Column{{Name: "id", Type: int32Type, Required: true}, {Name: "n", Type: int32Type, Required: true}, {Name: "s", Type: stringType}},
		Written: origin.Written{Types: map[string]string{}},
	}
	if !sink.Appends() {
		in.Table.Key, in.Written.Key = []string{"id"}, []string{"id"}
	}
	var columns []stage.TableColumn
	for _, c := range in.Source {
		in.Written.Types[c.Name] = c.Type.String()
		columns = append(columns, stage.TableColumn{Name: c.Name, Type: c.Type, Declared: c.Type.String(), Nullable: !c.Required, Key: slices.Contains(in.Table.Key, c.Name)})
	}
	in.Table.Columns = columns
	in.Table.Fit = func(i int, c columnar.Column) features.Fit {
		switch own := columns[i].Type; {
		case c.Native.Type == "longer":
			return features.Fit{Wanted: "longer", Longer: true}
		case own.Equal(c.Type):
			return features.Fit{}
		default:
			return features.Fit{Wanted: c.Type.String(), Holds: IsWidening(c.Type, own)}
		}
	}
	return in
}

// change is a migration of that source.
type change struct {
	name  string // as in the manual
	apply func(*Input)
	// want has the actions for each of loads, by policy: Keep, Alter, Copy or Refuse.
	want [4]string
}

var changes = []change{
	{"A new column", func(in *Input) {
		in.Source, in.New = append(in.Source, columnar.Column{Name: "x", Type: int32Type}), []string{"x"}
	}, [4]string{"RAAA", "RAAA", "RCCC", "RAAA"}},
	{"A new column with a [constant default](#new-columns)", func(in *Input) {
		in.Source, in.New = append(in.Source, columnar.Column{Name: "x", Type: int32Type}), []string{"x"}
		if in.Job.onlyMirrors {
			in.Job.shortcuts = migration.Shortcuts{KeepsRows: true, Defaults: in.Job.Policy >= Add}
			in.Defaults = []string{"x"}
		}
	}, [4]string{"RAAA", "RAAA", "RCCC", "RAAA"}},
	{"A dropped column", func(in *Input) {
		in.Source = in.Source[:2]
		if !in.Job.Policy.AllowsAbsent(false) {
			in.Conflict = "s is missing"
		}
	}, [4]string{"RRKA", "RRKA", "RRKA", "RRKA"}},
	{"A larger number type", func(in *Input) {
		in.Source[1].Type, in.Narrow = int64Type, []Narrow{{Name: "n"}}
	}, [4]string{"KKAA", "KKAA", "KKAA", "KKAA"}},
	{"Longer text", func(in *Input) { in.Source[2].Native.Type = "longer" }, [4]string{"KKAA", "KKAA", "KKAA", "KKAA"}},
	{"Another type, such as integer to text", toText(1), [4]string{"KKKA", "KKKA", "CCCC", "CCCC"}},
	{"Such a type change in the primary key", toText(0), [4]string{"KKKA", "KKKA", "CCCR", "CCCC"}},
	{"A larger number type or longer text, under a [view](#views)", func(in *Input) {
		in.Source[1].Type, in.Narrow = int64Type, []Narrow{{Name: "n"}}
		in.Source[2].Native.Type = "longer"
		in.Views = map[string][]string{"n": {"report"}, "s": {"report"}}
	}, [4]string{"KKKK", "KKKK", "KKKK", "KKKK"}},
	{"`NOT NULL` is dropped", func(in *Input) {
		in.Source[1].Required, in.Nullable = false, []string{"n"}
	}, [4]string{"RRAA", "RRAA", "RRAA", "RRAA"}},
	{"The primary key moves to a new column", func(in *Input) {
		in.Source, in.New = append(in.Source, columnar.Column{Name: "x", Type: int32Type, Required: true}), []string{"x"}
		if in.Table.Key != nil {
			in.Table.Key = []string{"x"}
		}
	}, [4]string{"RAAA", "RAAA", "RRRR", "RRRC"}},
	{"Values are [rewritten](#stale-rows), or the log has a gap", func(in *Input) {
		if in.Table.Sink.Upserts() { // only then does a job look for that
			in.Evidence = "the values were converted"
		}
	}, [4]string{"KKKK", "KKKK", "CCCC", "CCCC"}},
}

func toText(column int) func(*Input) {
	return func(in *Input) {
		in.Source[column].Type = stringType
		if in.Job.Position == Log {
			in.Evidence = "the table was rewritten"
		}
	}
}

// inputFor returns the facts that a run collects after a change.
func inputFor(policy Policy, l load, c change) Input {
	in := unchanged(policy, l)
	c.apply(&in)
	var columns []runstate.Column
	for _, column := range in.Source {
		columns = append(columns, runstate.Column{Name: column.Name, Type: column.Type.String()})
	}
	in.Evidence = cmp.Or(in.Evidence, in.Job.ChangedValues([]plan.Sink{in.Table.Sink}, in.Written, columns))
	return in
}

func letter(a Action) byte { return "KACPRUW"[a] }

func TestEveryPolicyLoadAndChange(t *testing.T) {
	for _, c := range changes {
		for i, l := range loads {
			var got []byte
			for _, policy := range policies {
				in := inputFor(policy, l, c)
				v := Plan(in)
				got = append(got, letter(v.Action))
				in.Job.Copies = true
				if v.Action == Copy && Plan(in).Action > Alter {
					t.Errorf("%s, %s, policy %d: the copy does not settle it: %+v", c.name, l.name, policy, Plan(in))
				}
				drops := len(v.After.Drop)+len(v.After.Convert)+len(v.Before.SetAside) > 0 || v.Before.DropKey
				if drops && policy != Follow {
					t.Errorf("%s, %s, policy %d may lose values: %+v", c.name, l.name, policy, v)
				}
			}
			if string(got) != c.want[i] {
				t.Errorf("%s, %s: got %s, want %s", c.name, l.name, got, c.want[i])
			}
		}
	}
}

func TestUnchangedTableIsKept(t *testing.T) {
	for _, l := range loads {
		for _, policy := range policies {
			if v := Plan(unchanged(policy, l)); v.Action != Keep || v.Stale != "" || !v.Pending.IsEmpty() {
				t.Errorf("%s, policy %d: %+v", l.name, policy, v)
			}
		}
	}
}

func TestStaleRowsWithoutATable(t *testing.T) {
	for _, test := range []struct {
		name  string
		in    Input
		want  Action
		stale bool
	}{
		{"change files", Input{Job: Job{Policy: Evolve, Position: Log}, Evidence: "gap"}, Refuse, true},
		{"change files that follow", Input{Job: Job{Policy: Follow, Position: Log}, Evidence: "gap"}, Copy, true},
		{"a cursor that also appends", Input{Job: Job{Policy: Follow, Position: Cursor}, Evidence: "converted"}, Keep, true},
		{"no position", Input{Job: Job{Policy: Follow}, Evidence: "converted"}, Keep, false},
		{"other columns in change files", Input{Job: Job{Policy: Follow, Position: Log}, Conflict: "n is text"}, Copy, true},
		{"the same during a copy", Input{Job: Job{Policy: Follow, Position: Log, Copies: true}, Conflict: "n is text"}, Refuse, false},
		{"the same in a mirror that only evolves", Input{Job: Job{Policy: Evolve, Position: Log, onlyMirrors: true}, Conflict: "n is text"}, Refuse, false},
	} {
		if v := Plan(test.in); v.Action != test.want || (v.Stale != "") != test.stale {
			t.Errorf("%s: %+v", test.name, v)
		}
	}
}

func TestRefusedEdits(t *testing.T) {
	longer, otherType := changes[4], changes[5]
	in := inputFor(Evolve, appended, longer)
	in.Refused.Before = true
	if v := Plan(in); v.Action == Refuse {
		t.Errorf("evolve stops for an edit that the rows may not need: %+v", v)
	}
	in = inputFor(Follow, appended, otherType)
	in.Refused.Before = true
	if v := Plan(in); v.Refusal.Cause != ServerRefuses {
		t.Errorf("follow loads a table that it could not loosen: %+v", v)
	}
}

func TestColumnThatCannotBeWidened(t *testing.T) {
	fixed := func(l load, wholeRows bool) Verdict {
		in := inputFor(Follow, l, changes[5])
		in.Table.Sink.Records.WholeRows = wholeRows
		in.Table.Fit = func(i int, _ columnar.Column) features.Fit {
			if i != 1 {
				return features.Fit{}
			}
			return features.Fit{Wanted: "string", Fixed: true}
		}
		in.Refused.Before = len(Plan(in).Before.Widen) > 0
		return Plan(in)
	}
	if v := fixed(appended, false); v.Refusal.Cause != FixedType || !slices.Equal(v.Refusal.Columns, []string{"n"}) {
		t.Errorf("appended: %+v", v)
	}
	for _, l := range []load{upserted, mirrored} {
		if v := fixed(l, true); v.Action != Copy || !slices.Equal(v.Before.SetAside, []string{"n"}) {
			t.Errorf("%s: %+v", l.name, v)
		}
	}
}

func TestNarrowColumns(t *testing.T) {
	for _, test := range []struct {
		policy  Policy
		column  Narrow
		refused bool
		want    Width
		action  Action
	}{
		{Fail, Narrow{}, false, 0, Keep},
		{Add, Narrow{Sampled: true}, false, CouldWiden, Keep},
		{Add, Narrow{Sampled: true}, true, Overflows, Keep},
		{Evolve, Narrow{Sampled: true}, false, Widens, Alter},
		{Evolve, Narrow{}, true, MayOverflow, Keep},
		{Evolve, Narrow{Sampled: true, CanReject: true}, true, RejectsRows, Keep},
		{Evolve, Narrow{Sampled: true}, true, Overflows, Refuse},
	} {
		test.column.Name = "n"
		in := Input{Job: Job{Policy: test.policy}, Narrow: []Narrow{test.column}}
		if test.refused {
			in.Refused.Widen = []string{"n"}
		}
		if v := Plan(in); v.Widths["n"] != test.want || v.Action != test.action {
			t.Errorf("%+v: got %+v", test, v)
		}
	}
}

func TestUsersTableKeepsItsDefinition(t *testing.T) {
	for _, c := range changes {
		in := inputFor(Follow, replaced, c)
		in.Table.Sink.Reach = nil
		v := Plan(in)
		if len(v.After.Drop)+len(v.After.Require)+len(v.After.AddKey)+len(v.Before.Relax)+len(v.Relax) > 0 || v.Before.DropKey {
			t.Errorf("%s: %+v", c.name, v)
		}
	}
}

func TestDroppedColumnBesideChangeFiles(t *testing.T) {
	in := inputFor(Follow, mirrored, changes[2])
	in.Job.onlyMirrors = false
	if v := Plan(in); v.Action != Copy || v.After.Drop != nil {
		t.Errorf("%+v", v)
	}
}

func TestRecover(t *testing.T) {
	log := Job{Policy: Follow, Position: Log}
	postpones := func(j Job) Job { j.postpones = true; return j }
	copies := func(j Job) Job { j.Copies = true; return j }
	for _, test := range []struct {
		name    string
		job     Job
		failure Failure
		want    Action
	}{
		{"a followed table", log, Failure{}, Refuse},
		{"a slice", postpones(log), Failure{Unfinished: true}, Pause},
		{"the changes of a paused copy", postpones(log), Failure{Unfinished: true, Paused: true}, Postpone},
		{"a lock during a copy", postpones(log), Failure{Unfinished: true, Locked: true}, Refuse},
		{"a new table", log, Failure{New: true}, Postpone},
		{"a new table without follow", Job{Policy: Evolve, Position: Log}, Failure{New: true}, Refuse},
		{"a new table of a cursor", Job{Policy: Follow, Position: Cursor}, Failure{New: true}, Refuse},
		{"a value in the log", log, Failure{BadChange: true}, Copy},
		{"the same in the only table", log, Failure{BadChange: true, Alone: true}, Copy},
		{"the same without follow", Job{Policy: Evolve, Position: Log}, Failure{BadChange: true}, Refuse},
		{"the same after a copy", copies(log), Failure{BadChange: true}, Refuse},
		{"the same with the option", postpones(copies(log)), Failure{BadChange: true}, Postpone},
		{"a cursor with the option", postpones(Job{Policy: Follow, Position: Cursor}), Failure{}, Postpone},
		{"a replace with the option", postpones(Job{Policy: Follow}), Failure{}, Postpone},
	} {
		if got := Recover(test.job, test.failure); got != test.want {
			t.Errorf("%s: got %c, want %c", test.name, letter(got), letter(test.want))
		}
	}
}
