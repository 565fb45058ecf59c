package stage

// TableSets is implemented by a record backend that can receive many tables in one run.
//
// Such a run has a root and one member for each table. Each is opened as a sink of its own. The root
// receives no rows: it stores the notes, including the marks, and needs no table. Members have
// Place.Under set. A process may have thousands open, so they share a fixed number of connections.
//
// In Root and Member, at is what Expand has returned for an arbitrary table name, and template is the
// job's table name, which contains {table} and perhaps {schema}. No method does any I/O.
type TableSets interface {
	// Root validates template and returns the root. Its To and its identity differ from those of any
	// table and of any other template, and do not depend on the mode or other options of the tables.
	Root(at Place, template string) (Place, error)
	// Member returns the place of a table. The values of the variables are names, never SQL, and keep
	// their case. If the mode needs a key and at has none, the source table's applies.
	Member(at Place, template string, table SourceTable) (Place, error)
	// Constrain returns the place of any table, also of a single one, with the source's primary key and
	// NOT NULL columns as those of a new table, if its mode takes them. Only Reach differs.
	Constrain(at Place, table SourceTable) (Place, error)
}

// SourceTable describes the table from which a member of a table set is exported.
type SourceTable struct {
	Schema, Name string
	// These have the names of the exported columns. PrimaryKey is nil unless all of it is exported.
	PrimaryKey, NotNull []string
}
