package sqlsink

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Outside is the index of a table that is not in a Graph.
const Outside = -1

// Graph has the tables of one load, and the foreign keys that refer to them.
type Graph struct {
	Tables []Node
	Keys   []Reference
}

// Node is a table of a Graph.
type Node struct {
	Info
	Rows
	Filtered bool  // a security policy may hide some of its rows from the user
	Problem  error // a reason against the load that only the connector can find, or nil
}

// IsEmptied reports whether the load deletes all of the table's rows.
func (t Node) IsEmptied() bool { return t.Mode == "replace" && t.ReplaceWhere == "" && !t.Filtered }

// blame attributes an error, which may be nil, to the table if that is one of many.
func (t Node) blame(err error) error {
	if t.Role == Single {
		return err
	}
	return tablename.Blame(t.To, err)
}

// Reference is a foreign key of a Graph. Its OnDelete is upsert.Tolerate if a referenced row may be deleted
// and inserted again in one transaction.
type Reference struct {
	upsert.ForeignKey
	From, To   int  // the indexes of the child, which may be Outside, and of the parent
	Unreadable bool // the user is known not to see all rows of both tables
}

func (k Reference) String() string { return k.Name + " of " + k.Child }

// graphOf reads the foreign keys that refer to the tables of some stores.
func graphOf(ctx context.Context, stores ...Store) (g Graph, _ error) {
	numbers := map[string]int{}
	for i, s := range stores {
		g.Tables = append(g.Tables, Node{Info: s.Info(), Rows: s})
		numbers[s.Info().Catalog] = i
	}

	for parent, s := range stores {
		keys, err := s.ReferringKeys(ctx)
		if err != nil {
			return g, err
		}
		for _, fk := range keys {
			child, isLoaded := numbers[fk.Child]
			if !isLoaded {
				child = Outside
			}
			g.Keys = append(g.Keys, Reference{ForeignKey: fk, From: child, To: parent})
		}
	}
	return g, nil
}

// Order returns the indexes of the tables, each referenced table (parent) before those that refer to it
// (children). If the load is impossible, it returns stage.ErrRefused with every reason that it has found.
func (g Graph) Order(ctx context.Context) ([]int, error) {
	problems := g.tableProblems()

	var references []loadorder.Reference
	for _, k := range g.Keys {
		err := g.checkKey(ctx, k)
		if err != nil && !errors.Is(err, stage.ErrRefused) {
			return nil, err
		}

		if err != nil {
			problems = append(problems, g.Tables[k.To].blame(err))
		} else if k.From != Outside {
			references = append(references, loadorder.Reference{Child: k.From, Parent: k.To, Name: k.String(), Deferrable: g.canWait(k)})
		}
	}

	order, cycle := loadorder.Sort(len(g.Tables), references)
	if cycle != nil {
		problems = append(problems, g.explainCycle(cycle))
	}
	if err := errors.Join(problems...); err != nil {
		return nil, stage.Refuse(err)
	}
	return order, nil
}

// tableProblems returns the reasons against the load that do not come from foreign keys.
func (g Graph) tableProblems() (problems []error) {
	named := map[string]Node{}
	for _, t := range g.Tables {
		problems = append(problems, t.blame(t.Problem))

		// Two names are one table if the server ignores their case.
		if other, isTaken := named[t.Catalog]; isTaken {
			problems = append(problems, fmt.Errorf("%s and %s are one table on this server; exclude one of their source tables", other.Name, t.Name))
		}
		named[t.Catalog] = t
	}
	return problems
}

// checkKey returns stage.ErrRefused if a foreign key prevents the load, whatever the order of the tables.
func (g Graph) checkKey(ctx context.Context, k Reference) error {
	parent := g.Tables[k.To]
	if k.From != Outside {
		if child := g.Tables[k.From]; (child.Mode == "upsert") != (parent.Mode == "upsert") {
			return stage.Refuse(fmt.Errorf("the foreign key %s (mode: %s) refers to %s (mode: %s), but upserts cannot share a transaction with other modes; "+
				"upsert both tables or neither", k, child.Mode, parent.Name, parent.Mode))
		}
	}

	if parent.Mode != "replace" {
		return nil
	}
	return g.checkDelete(ctx, k)
}

// canWait reports whether a key can be checked once all tables are loaded, which lets it be part of a cycle.
// Each upserted table has transactions of its own.
func (g Graph) canWait(k Reference) bool {
	mode := g.Tables[k.To].Mode
	defersDelete := mode == "replace" && k.OnDelete != upsert.Restrict
	return k.Deferrable && (mode == "append" || defersDelete)
}

func (g Graph) explainCycle(cycle []loadorder.Reference) error {
	first := g.Tables[cycle[0].Child]
	fix := advice.Plain("choose one and " + makeDeferrable)
	switch {
	case !first.Defers:
		fix = advice.Textf("a load into %s cannot defer them, so drop one of them at the destination, or exclude one of the tables", first.Server)
	case first.Mode == "upsert":
		fix = advice.Textf("upserts change one table at a time, so drop one of the keys, or make it DEFERRABLE and use %s", advice.Value("mode", "replace"))
	}

	names := upsert.Join(cycle, ", ", func(_ int, r loadorder.Reference) string { return r.Name })
	return advice.Errorf("no table can be loaded first, because the foreign keys %s form a cycle; %s", names, fix)
}
