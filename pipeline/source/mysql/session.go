package mysql

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// sessionSettings override the server's defaults that would change or truncate a result:
//
//   - A slow sink counts toward a statement's time limit.
//   - Notes and divisions by zero, which are NULL either way, would fill the list of warnings.
//     TRADITIONAL would add that mode again; the others that it stands for are also listed.
//
// The rest of sql_mode stays, because it decides what the user's query means.
const sessionSettings = `SET SESSION sql_select_limit = 18446744073709551615, sql_notes = 0,
	sql_mode = REPLACE(REPLACE(REPLACE(@@sql_mode, 'PAD_CHAR_TO_FULL_LENGTH', ''), 'ERROR_FOR_DIVISION_BY_ZERO', ''), 'TRADITIONAL', '')` + dbconn.MySQLNoTimeLimit

// configure connects and sets up the session.
func (db *database) configure(ctx context.Context) error {
	if err := db.Exec(ctx, sessionSettings); err != nil {
		return err
	}

	if err := db.keepWarnings(ctx); err != nil {
		return err
	}

	if db.zone == "" {
		return nil
	}
	err := db.Exec(ctx, "SET SESSION time_zone = '"+db.zone+"'") // dbconn has validated the zone
	if errorNumber(err) == errUnknownTimeZone {
		return sqldb.Refusef("%w; check the URL's time_zone, and load the server's time zone tables or use an offset such as +09:00", err)
	}
	return err
}

// keepWarnings makes the server keep as many warnings as it can, and sets db.keepsWarnings.
func (db *database) keepWarnings(ctx context.Context) error {
	err := db.Exec(ctx, "SET SESSION max_error_count = 65535")
	db.keepsWarnings = err == nil
	if errorNumber(err) == 0 {
		return err
	}

	// MySQL lets only administrators raise this limit, and a compatible server may lack it, so ignore
	// refusals. serverWarnings notices if the limit is too low.
	limit, err := db.Unprepared(ctx, "SELECT @@max_error_count")
	db.keepsWarnings = !limit.Empty() && dbconn.Integer(limit.Value()) > 0
	if errorNumber(err) == 0 {
		return err
	}
	return nil
}

// Advise implements sqldb.Adviser. It adds the remedy to a query's timeout.
func (db *database) Advise(err error) error {
	if errorNumber(err) == errQueryTimeout { // only a hint overrides the session's setting
		return fmt.Errorf("%w; remove the MAX_EXECUTION_TIME hint from the query", err)
	}
	return err
}

// expression returns the SQL that selects a field. It converts BIT to a number, and a TIMESTAMP from
// the session's time zone to UTC.
func (db *database) expression(f sqldb.Field) string {
	quoted := sqldb.MySQL.Quote(f.Name)
	switch {
	case f.Own.(column).bits:
		return "CAST(" + quoted + " AS UNSIGNED)"
	case db.local[f.Name]: // a zero date is not converted
		return fmt.Sprintf("IF(UNIX_TIMESTAMP(%s) > 0, CAST(%s AS CHAR), CAST(%[1]s AS CHAR))", quoted, db.inUTC(f.Name))
	}
	return quoted
}

// Access implements sqldb.Accessor. It reports whether a relation's rows may depend on the user,
// because the query or a view that it mentions refers to the current user. Table names mean the same
// to every user. The definition of a view is empty without the privilege SHOW VIEW.
func (db *database) Access(ctx context.Context, r sqldb.Relation) (*access.Access, error) {
	views, err := db.Query(ctx, `SELECT VIEW_DEFINITION FROM information_schema.VIEWS
		WHERE TABLE_SCHEMA = DATABASE() AND LOCATE(CAST(TABLE_NAME AS BINARY), CAST(? AS BINARY))`, r.Table+r.Query)
	return &access.Access{PerUser: access.NamesUser(fmt.Sprintln(r.Query, views.Rows))}, err
}
