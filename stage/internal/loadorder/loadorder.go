// Package loadorder orders the tables of one transaction by their foreign keys.
package loadorder

import "slices"

// Reference is a foreign key between two tables, which are numbered from 0.
type Reference struct {
	Child, Parent int
	Name          string
	Deferrable    bool // it can be checked at the end of the transaction
}

// Sort returns the numbers of n tables, parents first and otherwise ascending. It ignores a table's
// references to itself, and deferrable ones where they form a cycle. If the others form one, it
// returns that instead, each reference followed by one of its parent.
func Sort(n int, references []Reference) (order []int, cycle []Reference) {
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
	preferred, _ := visit(ascending, all)
	order, cycle = visit(preferred, strict)
	if cycle != nil {
		return nil, cycle
	}
	return order, nil
}

// visit lists tables depth first, each after its parents, and returns the first cycle that it breaks.
func visit(tables []int, parents [][]Reference) (order []int, cycle []Reference) {
	entered, listed := make([]bool, len(tables)), make([]bool, len(tables))
	var walk func(table int, path []Reference)
	walk = func(table int, path []Reference) {
		if entered[table] {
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
