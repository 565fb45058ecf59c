// Package loadorder orders the tables of one transaction by their foreign keys, so that a
// referenced table (the parent) is loaded before the tables that refer to it (its children).
// Callers number their tables, describe each foreign key as a [Reference], and call [Sort].
package loadorder

import "slices"

// Reference is a foreign key between two tables, which are numbered from 0.
type Reference struct {
	Child, Parent int
	Name          string
	Deferrable    bool // it can be checked at the end of the transaction
}

// Sort returns the numbers of n tables, parents first and otherwise ascending. It ignores a table's
// references to itself, and deferrable references where they form a cycle.
//
// If references that cannot be deferred form a cycle, Sort returns that cycle and no order. The
// parent of each reference in it is the child of the next.
func Sort(n int, references []Reference) (order []int, cycle []Reference) {
	// Group the references by child. strict has only those that cannot be deferred.
	all, strict := make([][]Reference, n), make([][]Reference, n)
	for _, r := range references {
		if r.Child == r.Parent {
			continue
		}
		all[r.Child] = append(all[r.Child], r)
		if !r.Deferrable {
			strict[r.Child] = append(strict[r.Child], r)
		}
	}

	ascending := make([]int, n)
	for i := range ascending {
		ascending[i] = i
	}

	// The first pass follows all references, but may break a cycle at a strict one. The second pass
	// corrects that, and otherwise keeps the order.
	preferred, _ := visit(ascending, all)
	order, cycle = visit(preferred, strict)
	if cycle != nil {
		return nil, cycle
	}
	return order, nil
}

// visit lists the tables depth first, each after its parents. parents[i] has the references from
// table i. visit skips any reference that closes a cycle, and also returns the first such cycle.
func visit(tables []int, parents [][]Reference) (order []int, cycle []Reference) {
	entered, listed := make([]bool, len(tables)), make([]bool, len(tables))

	// walk lists a table's ancestors and then the table. path has the references that led to it.
	var walk func(table int, path []Reference)
	walk = func(table int, path []Reference) {
		if entered[table] {
			// A table that is entered but not yet listed is on the path, so the path has a cycle.
			if !listed[table] && cycle == nil {
				start := slices.IndexFunc(path, func(r Reference) bool { return r.Child == table })
				cycle = slices.Clone(path[start:])
			}
			return
		}

		entered[table] = true
		for _, r := range parents[table] {
			walk(r.Parent, append(path, r))
		}
		listed[table] = true
		order = append(order, table)
	}

	for _, table := range tables {
		walk(table, nil)
	}
	return order, cycle
}
