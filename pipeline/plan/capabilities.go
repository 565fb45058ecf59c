package plan

import "errors"

// Capabilities are what a source's connector declares about itself, so that a job can be checked and a
// stored run understood without connecting. Files have none; see Traits.
type Capabilities struct {
	// ChangeLog means that it can capture changes from a log, for incremental: changes and mirror: true.
	ChangeLog bool `json:"change_log,omitempty"`
	// ReplicationSlots means that its log is read through a slot and a publication, and takes their settings.
	ReplicationSlots bool `json:"replication_slots,omitempty"`
	// Bookmarks means that its snapshots implement source.Bookmarked, for incremental: bookmark.
	Bookmarks bool `json:"bookmarks,omitempty"`
	// KeyRanges means that it can read a table in ranges of its primary key, for consistency: range.
	KeyRanges bool `json:"key_ranges,omitempty"`
	// SharedSnapshots means that the workers of a cluster can read tables from one snapshot.
	SharedSnapshots bool `json:"shared_snapshots,omitempty"`
	// Definitions means that it reports the definitions of columns and indexes, for keep_definitions.
	Definitions bool `json:"definitions,omitempty"`
	// Yields means that it releases its locks when another session waits for them, for yield_after.
	Yields bool `json:"yields,omitempty"`
	// RowSecurity means that its server can hide rows from a user, and that it checks for that.
	RowSecurity bool `json:"row_security,omitempty"`
	// SchemasAreDatabases means that a table's schema is its database, which has no default unless the
	// URL names one.
	SchemasAreDatabases bool `json:"schemas_are_databases,omitempty"`
	// WideDecimals means that it has decimals without a precision, or with a higher one than a file can
	// have. It exports them as text, unless source.type_map gives them a type.
	WideDecimals bool `json:"wide_decimals,omitempty"`

	// Stream means that reading consumes its input or starts its producer. Commands that only inspect a
	// job do not read it, and the rows that a run has staged may exist nowhere else.
	Stream bool `json:"stream,omitempty"`
	// Piped is set for a Stream that the caller feeds. Its input cannot be requested again, and its end
	// does not prove that the producer has succeeded.
	Piped bool `json:"piped,omitempty"`
}

// Capabilities returns those of the source's connector.
func (s Source) Capabilities() Capabilities {
	if s.Declared != nil {
		return *s.Declared
	}
	return impliedCapabilities(s.Connector)
}

// WithConnector returns a copy of s that has the given connector. If declared is nil, the connector has
// the capabilities that its name implies.
func (s Source) WithConnector(name string, declared *Capabilities) Source {
	s.Connector = name
	s.Declared = nil

	// Only what the name does not imply is stored, because a run repeats its source in the plan of
	// every table.
	if declared != nil && *declared != impliedCapabilities(name) {
		s.Declared = new(*declared)
	}
	return s
}

// impliedCapabilities returns the capabilities of a connector that is known only by its name: in a
// stored plan, or in a program that declares none. A new connector needs no entry.
func impliedCapabilities(connector string) Capabilities {
	switch connector {
	case "postgres":
		return Capabilities{ChangeLog: true, ReplicationSlots: true, KeyRanges: true, SharedSnapshots: true, Definitions: true, Yields: true, RowSecurity: true, WideDecimals: true}
	case "mysql":
		return Capabilities{ChangeLog: true, KeyRanges: true, Definitions: true, Yields: true, SchemasAreDatabases: true, WideDecimals: true}
	case ConnectorPipe:
		return Capabilities{Stream: true, Piped: true}
	case ConnectorCommand:
		return Capabilities{Stream: true, Bookmarks: true}
	}
	return Capabilities{}
}

// IsCommand reports whether the source is the output of Source.Command.
func (s Source) IsCommand() bool { return s.Connector == ConnectorCommand }

// InDuckDB reports whether the plan's source is a DuckDB query.
func (p Plan) InDuckDB() bool { return p.Source.Connector == ConnectorDuckDB }

// checkRunsOnWorkers rejects the connectors that use the programs or input of their own machine. It goes
// by their names, which select the code that runs, because a worker cannot trust what a plan declares.
func (s Source) checkRunsOnWorkers() error {
	switch s.Connector {
	case ConnectorCommand:
		return errors.New("workers do not run command sources; run this job locally, or write the command's output to shared storage")
	case ConnectorDuckDB:
		return errors.New("workers do not run DuckDB, which could read their local files; run this job locally")
	case ConnectorPipe:
		return errors.New("workers cannot read standard input or a pipe; run this job locally, or copy the data to shared storage")
	}
	return nil
}
