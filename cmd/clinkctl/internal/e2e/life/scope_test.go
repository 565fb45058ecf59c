package life_test

// scopes says whether the keys of a life replace their rows in a table with replace_where.
type scopes struct {
	planned bool // each row has its key in the column batch
	used    bool // from the start, or from an edit of jobs that have appended so far
}

func (l *life) chooseScopes() {
	if isTable := !l.sinks[0].deletes(); isTable && l.table == nil && (*scoped || l.Keyed && l.IDs&2 != 0) {
		l.Keyed, l.scopes = true, scopes{planned: true, used: l.IDs&4 == 0}
	}
}

func (l *life) fixedColumns() []string {
	if l.scopes.planned {
		return []string{"id", "region", "batch"}
	}
	if l.table != nil {
		return []string{"id", "region", "item"}
	}
	return []string{"id", "region"}
}
