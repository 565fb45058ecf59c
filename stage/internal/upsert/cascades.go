package upsert

import "slices"

// CascadesOf returns the sorted names of the other tables in which deleting rows of a table can delete or
// change rows. keys has at least the foreign keys that lead to the table.
func CascadesOf(table string, keys []ForeignKey) (reached []string) {
	type change struct{ table, column string }
	changes := []change{{table, wholeRow}}

	for i := 0; i < len(changes); i++ {
		for _, fk := range keys {
			if fk.Parent != changes[i].table {
				continue
			}
			for _, column := range fk.effects(changes[i].column) {
				if next := (change{fk.Child, column}); !slices.Contains(changes, next) {
					changes = append(changes, next)
					reached = append(reached, fk.Root.Qualified)
				}
			}
		}
	}

	slices.Sort(reached)
	return slices.DeleteFunc(slices.Compact(reached), func(name string) bool { return name == table })
}
