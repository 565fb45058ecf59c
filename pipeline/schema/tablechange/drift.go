package tablechange

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

// drift is how a table differs from the one that the run would create in its place. It says nothing
// about what the job may do.
type drift struct {
	unfit   []string // columns that cannot hold every value of the wanted type
	longer  []string // those of unfit that only need a higher limit
	fixed   []string // those of unfit that the table cannot widen
	other   []string // columns of another type, whether it holds the values or not
	strict  []string // NOT NULL columns that may now receive NULL
	lax     []string // nullable columns that would be NOT NULL
	former  []string // columns that the job has stopped writing
	dropKey bool     // the table's key is not the wanted one
	addKey  []string // the wanted key, if the table lacks it

	types map[string]TypeChange // by column of other
}

// driftFinder is the state of findDrift.
type driftFinder struct {
	Input
	drift
}

// findDrift compares a table with the columns to write.
func findDrift(in Input) drift {
	f := &driftFinder{Input: in, drift: drift{types: map[string]TypeChange{}}}
	t := in.Table

	present := make([]bool, len(t.Columns))
	for _, c := range in.Source {
		if c.Name == stage.RowKind && !t.Sink.Appends() {
			continue
		}
		at := t.find(c.Name)
		if at >= 0 {
			present[at] = true
			f.compareType(at, c)
		}
		f.compareNullability(at, c)
	}

	for i, own := range t.Columns {
		if !present[i] {
			f.addUnwritten(own)
		}
	}

	f.compareKey(present)
	return f.drift
}

// compareType leaves alone a type that the user has chosen, until the source's changes.
func (f *driftFinder) compareType(at int, c columnar.Column) {
	fit := f.Table.Fit(at, c)
	usersChoice := !f.Table.created() && !fit.Longer && !IsRetyped(f.Written, c)
	willFit := slices.Contains(f.Grown, c.Name) || slices.Contains(f.Limited, c.Name)
	if fit.Wanted == "" || willFit || usersChoice || f.isBlocked(c) {
		return
	}

	own := f.Table.Columns[at]
	f.other = append(f.other, c.Name)
	f.types[c.Name] = TypeChange{From: own.Declared, To: fit.Wanted, Stored: own.Type, Source: c}
	if !fit.Holds {
		f.unfit = append(f.unfit, c.Name)
	}
	if fit.Longer {
		f.longer = append(f.longer, c.Name)
	}
	if fit.Fixed {
		f.fixed = append(f.fixed, c.Name)
	}
}

// compareNullability takes -1 for a column that the run will add.
func (f *driftFinder) compareNullability(at int, c columnar.Column) {
	t := f.Table
	if !t.created() || !f.Job.fromTable || t.Sink.Appends() {
		return
	}

	required := c.Required || slices.Contains(t.NotNull, c.Name) || slices.Contains(t.Key, c.Name)
	switch nullable := at < 0 || t.Columns[at].Nullable; {
	case required && nullable:
		f.lax = append(f.lax, c.Name)
	case !required && !nullable:
		f.strict = append(f.strict, c.Name)
	}
}

// addUnwritten handles a column that gets no values. Unless the job wrote it before, it is the user's.
func (f *driftFinder) addUnwritten(own stage.TableColumn) {
	_, former := f.Written.Types[own.Name]
	former = former || slices.Contains(f.Written.Former, own.Name)
	if former {
		f.former = append(f.former, own.Name)
	}
	if f.Table.created() && !own.Nullable && (former || !own.Default) {
		f.strict = append(f.strict, own.Name)
	}
}

// compareKey leaves alone a key that the user has added: on a column of theirs, or where the source had none.
func (f *driftFinder) compareKey(present []bool) {
	own := map[string]bool{}
	usersKey := false
	for i, c := range f.Table.Columns {
		if c.Key {
			own[c.Name] = true
			usersColumn := !present[i] && c.Default && !slices.Contains(f.former, c.Name)
			usersKey = usersKey || usersColumn
		}
	}

	is := func(key []string) bool { return maps.Equal(own, f.namesIn(key)) }
	wanted := f.Table.Key
	addedToKeyless := len(wanted) == 0 && !is(f.Written.Key)
	sourceKeyUnknown := len(wanted) == 0 && f.Table.Sink.Appends() // the key also keeps an append from doubling rows
	if !f.Table.created() || usersKey || is(wanted) || addedToKeyless || sourceKeyUnknown {
		f.strict = slices.DeleteFunc(f.strict, func(name string) bool { return own[name] })
		return
	}

	f.dropKey = len(own) > 0
	f.addKey = wanted
}

// namesIn returns a set of columns as the table spells them.
func (f *driftFinder) namesIn(names []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		if at := f.Table.find(name); at >= 0 {
			name = f.Table.Columns[at].Name
		}
		set[name] = true
	}
	return set
}

func without(names, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(unwanted, name) })
}
