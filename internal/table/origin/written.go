package origin

// Written is what a commit hands on about the columns that it has written to tables, from a source with
// types. The tables cannot say that themselves: they may have been altered for a run that then failed.
type Written struct {
	Source  string            `json:"source,omitempty"`  // see schema.DigestOfColumns
	Types   map[string]string `json:"types"`             // by output column
	Key     []string          `json:"key,omitempty"`     // that create_table would have given them
	Former  []string          `json:"former,omitempty"`  // earlier output columns that a table still has
	Added   []string          `json:"added,omitempty"`   // those of Types that the first commit lacked
	Retyped []string          `json:"retyped,omitempty"` // output columns whose new type a table has not taken
	Origins []Table           `json:"origins,omitempty"` // of the source columns of a cursor upsert

	// Revision counts the commits that have changed which columns are written.
	Revision int `json:"revision,omitempty"`

	Mirrors map[string]Stamp `json:"mirrors,omitempty"` // by the identity of each sink that is one
	// Populated has the identities of the upserted tables that had rows, to which the run adds. They keep
	// their identities when they are recreated.
	Populated []string `json:"populated,omitempty"`

	// KeepsTypes means that the table has been loaded with keep_definitions.
	KeepsTypes bool `json:"keeps_types,omitempty"`
}

// Migration returns why the values that were written may differ from those of a source with these
// origins, or "". Unless the job follows its source, a table that was merely rebuilt does not count.
func (w Written) Migration(now []Table, follows bool) string {
	change := Compare(w.Origins, now)
	if change.Routine && !follows {
		return ""
	}
	return change.Reason
}
