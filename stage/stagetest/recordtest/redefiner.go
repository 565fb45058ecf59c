package recordtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// RunRedefiner checks the laws of features.Redefiner, which the backend's Tables must implement.
// newDatabase must return a different database each time.
func RunRedefiner(t *testing.T, newDatabase func(*testing.T) Database) {
	laws := []law{
		{"DefinitionOfAMissingTableHasNoColumns", definitionOfMissingTable},
		{"DefinitionDescribesTheTableAndANewOne", definitionDescribes},
		{"FitSaysWhetherATypeHoldsAnother", fitCompares},
		{"WideningKeepsEveryValue", wideningKeepsValues},
		{"AnotherKindOfValueIsHeldOrSetAside", anotherKindOfValue},
		{"LooseningDropsConstraints", looseningDropsConstraints},
		{"SatisfiedEditsHaveNoStatement", satisfiedEdits},
		{"TighteningGivesTheWantedDefinition", tightening},
	}
	sample := newDatabase(t)
	if _, inCommit := sample.Backend.Tables.(features.CommitRedefiner); !inCommit {
		laws = append(laws, law{"EditsThatTheRowsForbidAreRefused", impossibleEdits})
	}
	if sample.AddForeignKey != nil {
		laws = append(laws,
			law{"ForeignKeysSurviveNewTypes", foreignKeysSurvive},
			law{"ReleaseDropsTheKeysToAColumn", releaseDropsKeys},
			law{"DetachDropsTheKeysOfATable", detachDropsKeys})
	}
	runLaws(t, newDatabase, laws)
}

const itemColumns = "id:int32!,n:int32!,note:string"

// withOwnIntegers replaces int32 and int64 in a text with the types that stand for them in this database.
func (d *database) withOwnIntegers(text string) string {
	if !d.OneIntegerType {
		return text
	}
	return strings.NewReplacer("int32", "decimal(9,0)", "int64", "decimal(15,0)").Replace(text)
}

// newItems creates a table with two rows.
func (d *database) newItems() stage.Place {
	d.Helper()
	at := d.place("items", nil)
	d.load(at, itemColumns, "1 10 a", "2 20 -")
	return at
}

func (d *database) redefiner() features.Redefiner { return d.Backend.Tables.(features.Redefiner) }

func (d *database) definition(at stage.Place) features.Definition {
	d.Helper()
	definition, err := d.redefiner().Definition(d.ctx, at)
	d.check(err)
	return definition
}

// shape returns a table's columns in the form "id:int32 key, n:int32 not null, note:string".
func (d *database) shape(at stage.Place) string {
	d.Helper()
	var columns []string
	for _, c := range d.definition(at).Columns {
		text := c.Name + ":" + c.Type.String()
		if c.Key {
			text += " key"
		} else if !c.Nullable {
			text += " not null"
		}
		columns = append(columns, text)
	}
	return strings.Join(columns, ", ")
}

func (d *database) expectShape(at stage.Place, want string) {
	d.Helper()
	want = d.withOwnIntegers(want)
	if got := d.shape(at); got != want {
		d.Fatalf("the table has %s, want %s", got, want)
	}
}

// fit compares a column of a table with one of its name.
func (d *database) fit(at stage.Place, column string) features.Fit {
	d.Helper()
	wanted := d.columns(column)[0]
	definition := d.definition(at)
	i := slices.IndexFunc(definition.Columns, func(c stage.TableColumn) bool { return c.Name == wanted.Name })
	if i < 0 {
		d.Fatalf("the table has no column %s", wanted.Name)
	}
	return definition.Fit(i, wanted)
}

func (d *database) edit(at stage.Place, columns string, edits features.Edits) features.Redefinition {
	return features.Redefinition{At: at, Columns: d.columns(columns), Edits: edits}
}

// redefine makes edits that the tables need, and checks what holds for all of them: a dry run changes nothing and
// returns the same statements, and a repetition has none.
func (d *database) redefine(tables ...features.Redefinition) {
	d.Helper()
	shapes := func() (all []string) {
		for _, t := range tables {
			all = append(all, d.shape(t.At))
		}
		return all
	}
	before := shapes()
	planned, err := d.redefiner().Redefine(d.ctx, tables, true)
	d.check(err)
	if after := shapes(); !slices.Equal(before, after) {
		d.Fatalf("a dry run has changed %q to %q", before, after)
	}
	made, err := d.redefiner().Redefine(d.ctx, tables, false)
	d.check(err)
	if len(made) == 0 || !slices.Equal(made, planned) {
		d.Fatalf("the statements are %q, and those of the dry run %q", made, planned)
	}
	d.expectNoStatement(tables...)
}

func (d *database) expectNoStatement(tables ...features.Redefinition) {
	d.Helper()
	for _, dryRun := range []bool{true, false} {
		statements, err := d.redefiner().Redefine(d.ctx, tables, dryRun)
		d.check(err)
		if len(statements) > 0 {
			d.Fatalf("edits that the tables satisfy have the statements %q", statements)
		}
	}
}

func definitionOfMissingTable(d *database) {
	d.newItems() // so that a catalog exists
	if columns := d.definition(d.place("missing", nil)).Columns; columns != nil {
		d.Fatalf("got the columns %v", columns)
	}
}

func definitionDescribes(d *database) {
	at := d.newItems()
	d.expectShape(at, "id:int32 key, n:int32 not null, note:string")
	described, err := d.Backend.Tables.Describe(d.ctx, at)
	d.check(err)
	same := func(a, b stage.TableColumn) bool {
		return a.Name == b.Name && a.Declared == b.Declared && a.Nullable == b.Nullable
	}
	if own := d.definition(at).Columns; !slices.EqualFunc(own, described, same) {
		d.Fatalf("Definition has %v, but Describe %v", own, described)
	}
	rekeyed := d.place("items", map[string]any{"primary_key": []any{"n", "id"}})
	if key := d.definition(rekeyed).Key; !slices.Equal(key, []string{"n", "id"}) {
		d.Fatalf("a new table would have the key %q, want that of the place", key)
	}
}

func fitCompares(d *database) {
	at := d.place("items", nil)
	d.load(at, "id:int32!,small:int32,large:int64,note:string", "1 2 3 a")
	for _, same := range []string{"id:int32", "small:int32", "large:int64", "note:string"} {
		if fit := d.fit(at, same); fit != (features.Fit{}) {
			d.Errorf("%s, for which the column was created: got %+v, want zero", same, fit)
		}
	}
	for column, holds := range map[string]bool{"large:int32": true, "small:int64": false, "small:string": false} {
		fit := d.fit(at, column)
		if fit.Wanted == "" || fit.Holds != holds || fit.Longer || fit.Fixed && holds {
			d.Errorf("%s: got %+v, want another type, and Holds to be %v", column, fit, holds)
		}
	}
}

func wideningKeepsValues(d *database) {
	const wider = "id:int32!,n:int64!,note:string"
	at := d.newItems()
	d.redefine(d.edit(at, wider, features.Edits{Widen: []string{"n"}}))
	d.expectShape(at, "id:int32 key, n:int64 not null, note:string")
	d.load(at, wider, "3 5000000000 c")
	d.expectRows("items", "id n note", "1 10 a", "2 20 -", "3 5000000000 c")
	d.expectNoStatement(d.edit(at, itemColumns, features.Edits{Widen: []string{"n"}})) // it never narrows
}

func anotherKindOfValue(d *database) {
	const text = "id:int32!,n:string,note:string"
	at := d.newItems()
	widen := d.edit(at, text, features.Edits{Widen: []string{"n"}})
	if !d.fit(at, "n:string").Fixed {
		d.redefine(widen)
		d.load(at, text, "3 007 c")
		d.expectRows("items", "id n", "1 10", "2 20", "3 007")
		return
	}
	_, err := d.redefiner().Redefine(d.ctx, []features.Redefinition{widen}, false)
	d.wantError(err, stage.ErrRefused)
	d.redefine(d.edit(at, text, features.Edits{SetAside: []string{"n"}}))
	d.load(at, text, "3 007 c")
	d.expectRows("items", "id n_1 n", "1 10 -", "2 20 -", "3 - 007")
}

func looseningDropsConstraints(d *database) {
	at := d.newItems()
	d.redefine(d.edit(at, itemColumns, features.Edits{Relax: []string{"n"}}))
	d.load(at, "id:int32!,n:int32,note:string", "3 - c")
	d.redefine(d.edit(at, itemColumns, features.Edits{DropKey: true}))
	d.expectShape(at, "id:int32 not null, n:int32, note:string")
	d.expectRows("items", "id n note", "1 10 a", "2 20 -", "3 - c")
}

func satisfiedEdits(d *database) {
	at := d.newItems()
	d.expectNoStatement(d.edit(at, itemColumns, features.Edits{}))
	d.expectNoStatement(d.edit(at, itemColumns, features.Edits{Widen: []string{"n"}, Relax: []string{"note"}, Release: []string{"id"}}))
	d.expectNoStatement(d.edit(at, itemColumns, features.Edits{Convert: []string{"n"}, Require: []string{"n"}, Drop: []string{"gone"}, AddKey: []string{"id"}}))
	d.expectNoStatement(d.edit(at, itemColumns, features.Edits{}), features.Redefinition{At: d.place("missing", nil), Edits: features.Edits{Detach: true}})
	d.expectShape(at, "id:int32 key, n:int32 not null, note:string")
}

func tightening(d *database) {
	const wanted = "n:int32!,note:string!"
	at := d.place("items", nil)
	d.load(at, "id:int32!,n:int64,note:string", "1 10 a", "2 20 b")
	edits := features.Edits{Convert: []string{"n"}, Require: []string{"n", "note"}, Drop: []string{"id"}, AddKey: []string{"n"}}
	if atomic, ok := d.redefiner().(features.CommitRedefiner); ok {
		edits.DropKey = true
		replace := d.place("items", map[string]any{"mode": "replace", "primary_key": nil})
		d.load(atomic.InCommit(replace, edits), wanted, "10 a", "20 b")
	} else {
		d.redefine(d.edit(at, wanted, features.Edits{DropKey: true}))
		d.redefine(d.edit(at, wanted, edits))
	}
	d.expectShape(at, "n:int32 key, note:string not null")
	d.expectRows("items", "n note", "10 a", "20 b")
}

func impossibleEdits(d *database) {
	const numbers = "id:int32!,n:int32!,note:int32"
	at := d.newItems()
	d.load(at, itemColumns, "3 10 c")
	for name, edits := range map[string]features.Edits{
		"NOT NULL for a NULL":   {Require: []string{"note"}},
		"a number for text":     {Convert: []string{"note"}},
		"a key that is not one": {DropKey: true, AddKey: []string{"n"}},
	} {
		_, err := d.redefiner().Redefine(d.ctx, []features.Redefinition{d.edit(at, numbers, edits)}, false)
		if err == nil {
			d.Fatalf("%s was accepted", name)
		}
		d.wantError(err, stage.ErrRefused)
		d.expectShape(at, "id:int32 key, n:int32 not null, note:string")
		d.expectRows("items", "id n note", "1 10 a", "2 20 -", "3 10 c")
	}
}

// newFamily creates the tables parents and children, with a foreign key.
func (d *database) newFamily() (parents, children features.Redefinition) {
	d.Helper()
	parents = d.edit(d.place("parents", nil), "id:int32!", features.Edits{})
	children = d.edit(d.place("children", nil), "id:int32!,parent:int32", features.Edits{})
	d.load(parents.At, "id:int32!", "1")
	d.load(children.At, "id:int32!,parent:int32", "7 1")
	d.AddForeignKey("children", "parent", "parents")
	return parents, children
}

func (d *database) expectFamily(foreignKeys int) {
	d.Helper()
	if got := d.ForeignKeys("children"); got != foreignKeys {
		d.Fatalf("children has %d foreign keys, want %d", got, foreignKeys)
	}
	d.expectRows("parents", "id", "1")
	d.expectRows("children", "id parent", "7 1")
}

func foreignKeysSurvive(d *database) {
	parents, children := d.newFamily()
	wide := d.columns("id:int64")[0].Type
	parents.Columns[0].Type = wide
	parents.Widen = []string{"id"}
	children.Columns[1].Type = wide
	children.Widen = []string{"parent"}
	d.redefine(children, parents)
	d.expectShape(parents.At, "id:int64 key")
	d.expectShape(children.At, "id:int32 key, parent:int64")
	d.expectFamily(1)
}

func releaseDropsKeys(d *database) {
	parents, children := d.newFamily()
	parents.Release = []string{"id"}
	d.expectNoStatement(parents) // the key is not between the given tables
	d.redefine(parents, children)
	d.expectFamily(0)
}

func detachDropsKeys(d *database) {
	parents, children := d.newFamily()
	children.Detach = true
	d.redefine(parents, children)
	d.expectFamily(0)

	d.AddForeignKey("children", "parent", "parents")
	children.Detach = false
	parents.Detach = true
	d.redefine(parents, children)
	d.expectFamily(0)
}
