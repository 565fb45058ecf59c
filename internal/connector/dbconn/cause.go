package dbconn

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

var postgresCauses = map[string]cause.Cause{
	"28000": cause.Authentication, "28P01": cause.Authentication,
	"3D000": cause.MissingDatabase, "3F000": cause.MissingDatabase,
	"42501": cause.Privilege,
	"42P01": cause.MissingTable,
	"42703": cause.Columns,
}

// mysqlCauses goes by error number, because most of these share one SQLSTATE.
var mysqlCauses = map[uint16]cause.Cause{
	1045: cause.Authentication, 1698: cause.Authentication, 1820: cause.Authentication, 1862: cause.Authentication,
	1044: cause.Privilege, 1142: cause.Privilege, 1143: cause.Privilege, 1227: cause.Privilege,
	1049: cause.MissingDatabase,
	1146: cause.MissingTable,
	1054: cause.Columns,
}

// Classify wraps a server's error in a cause.Reply, and returns any other as it is, including nil.
// A connector must classify the errors that it returns. This package's own functions do.
func Classify(err error) error {
	if _, classified := errors.AsType[cause.Reply](err); classified {
		return err
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		const idleTooLong = "25P03"
		if e.Code == idleTooLong {
			err = fmt.Errorf("%w; the job was suspended or cut off for longer than the server waits, which the URL's %s sets", err, networkTimeout)
		}
		return cause.Reply{Err: err, Cause: postgresCauses[e.Code], Code: "SQLSTATE " + e.Code}
	}
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		code := fmt.Sprintf("error %d, SQLSTATE %s", e.Number, bytes.Trim(e.SQLState[:], "\x00"))
		return cause.Reply{Err: err, Cause: mysqlCauses[e.Number], Code: code}
	}

	lacksCause := errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, pgconn.ErrConnClosed) // the drivers discard it
	if lacksCause && !errors.Is(err, cause.ErrOutage) {
		return cause.Tag(fmt.Errorf("%w: the connection to the server was lost, or was silent for its %s", err, networkTimeout), cause.ErrOutage)
	}
	return err
}

// IsFull reports whether a login has failed because the server or the user has too many connections.
func IsFull(err error) bool {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code == "53300"
	}
	e, ok := errors.AsType[*mysql.MySQLError](err)
	return ok && slices.Contains([]uint16{mysqlServerFull, mysqlTooManyConnections, mysqlUserLimit}, e.Number)
}

// Refuse is Classify, and also marks an error that a retry cannot fix.
func Refuse(err error) error {
	if Permanent(err) {
		return stage.Refuse(Classify(err))
	}
	return Classify(err)
}
