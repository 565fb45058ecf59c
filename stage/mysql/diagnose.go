package mysql

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
)

// diagnose implements stage.Backend.Diagnose, for the doctor command. It prepares the statements
// that a run would need, but runs none that writes. Without a schema, it skips the checks that
// depend on the source's columns.
func (shared *pools) diagnose(ctx context.Context, at stage.Place, schema *columnar.Schema) (d stage.Diagnosis) {
	s, err := connect(ctx, shared, at)
	if !d.Try("connection", err, "check the URL, MYSQL_PWD and the ssl-* parameters") {
		return d
	}
	defer s.Close()

	if s.durable {
		d.Pass("durability", "every commit is flushed")
	} else {
		d.Warn("durability", notDurable, "set it to 1")
	}

	// A load makes requests beside its transaction. The session's variable has the account's own
	// limit, or else the server's.
	switch limit, err := s.ask(ctx, step{sql: "SELECT @@max_user_connections"}); {
	case err != nil:
		d.Warn("connection limit", err.Error(), "check the user's MAX_USER_CONNECTIONS")
	case limit.Value() == "1":
		d.Fail("connection limit", "the user may open only one connection, and a run needs at least two",
			"raise its MAX_USER_CONNECTIONS to 7 or more")
	}

	// The user must be able to write the metadata table, or to create it if it is missing.
	err = s.check(ctx, s.updateRecord())
	if errorNumber(err) == noSuchTable {
		err = s.check(ctx, s.createMetadata())
	} else if err == nil {
		err = s.check(ctx, s.insertRecord())
	}
	d.Try("metadata table", err, "give the user the privileges CREATE, SELECT, INSERT and UPDATE on "+s.metadata)

	// The root of a table set has metadata records, but no table.
	if s.role == sqlsink.SetRoot {
		return d
	}

	columns, err := s.columns(ctx)
	if err == nil && columns == nil {
		err = s.checkHidden(ctx)
	}
	if err == nil && columns == nil && !s.CreateTable {
		err = s.missing()
	}
	usable := d.Try("table", err, "check the table's name and privileges")
	if !usable || schema == nil || len(schema.Columns) == 0 {
		return d
	}

	// Check that the table could be created or, if it exists, that it can take the source's rows.
	source, err := s.Source(schema)
	if err == nil && columns == nil {
		d.Try("CREATE TABLE", s.createTable(ctx, source, s.check), "grant CREATE on "+s.name)
		return d
	}
	if err == nil {
		_, err = s.Layout(ctx, source, false)
	}
	d.Try("columns, key and privileges", err, "correct the table or the job; the user needs SELECT, INSERT and UPDATE, and DELETE for a replace")

	if err := s.check(ctx, "DELETE FROM "+s.name+" WHERE false"); err != nil && s.Mode == "upsert" {
		d.Warn("DELETE privilege", err.Error(), "grant it if the source has deletes")
	}
	return d
}
