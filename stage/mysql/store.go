package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	metadataTable  = "clinkctl_metadata"
	requestTimeout = time.Minute // in addition to the lock timeout
	driverPacket   = 64 << 20    // the driver's own limit

	noSuchDatabase   = 1049
	duplicateKey     = 1062
	tableDenied      = 1142
	columnDenied     = 1143
	noSuchTable      = 1146
	unknownCollation = 1273
	unconvertible    = 3988 // MariaDB substitutes ? instead
)

func errorNumber(err error) uint16 {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return e.Number
	}
	return 0
}

// refuse marks an error that a retry cannot fix.
func refuse(err error) error {
	if dbconn.Permanent(err) {
		return stage.Refuse(err)
	}
	return err
}

// store implements upsert.Store.
type store struct {
	settings
	db                 *sql.DB
	database, bareName string
	name, metadata     string // qualified and quoted
	mariaDB, durable   bool
	maxPacket          int
	zone               *time.Location // of the session; nil for UTC
	otherZone          string         // a warning from Layout
	table              *table         // the latest; it has prepared statements
}

// sessions runs a statement on every new connection.
type sessions struct {
	driver.Connector
	setUp string
}

func (s sessions) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := s.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := conn.(driver.ExecerContext).ExecContext(ctx, s.setUp, nil); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

func connect(ctx context.Context, at stage.Place) (*store, error) {
	s := &store{settings: defaults}
	_, s.settings.Table = upsert.CutTable(at.To)
	connection, _ := upsert.CutTable(cmp.Or(at.URL, at.To))
	connector, err := dbconn.MySQL(connection)
	if err == nil {
		s.database, s.bareName, err = splitName(s.settings.Table)
	}
	if err = errors.Join(err, options.Read(backendName, allOptions, options.Join(at.Reach, at.Shape), &s.settings)); err != nil {
		return nil, stage.Refuse(err)
	}
	// The client validates dates, and lets invalid ones pass only from another MySQL table.
	// wait_timeout ends a stalled process's transaction before those that wait for its locks give up.
	seconds := max(2, int(s.lockTimeout.Seconds()))
	setUp := fmt.Sprintf(`SET sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION,ALLOW_INVALID_DATES', autocommit = 1, sql_quote_show_create = 1,
		sql_safe_updates = 0, sql_select_limit = 18446744073709551615, innodb_lock_wait_timeout = %d, lock_wait_timeout = %[1]d, wait_timeout = %d`, seconds, seconds/2)
	if s.zone, _ = parseZone(s.timeZone); s.zone != nil { // the option has been validated
		setUp += ", time_zone = '" + s.timeZone + "'"
	}
	s.db = sql.OpenDB(sessions{connector, setUp})
	s.db.SetConnMaxIdleTime(time.Duration(seconds) * time.Second / 4)
	if err = s.describeServer(ctx); errorNumber(err) == unknownTimeZone {
		err = stage.Refuse(fmt.Errorf("%w; load the server's time zone tables, or set mysql.time_zone to an offset such as +09:00", err))
	}
	if err != nil {
		return nil, errors.Join(refuse(err), s.Close())
	}
	return s, nil
}

func (s *store) Close() error { return s.db.Close() }

func (s *store) deadline(ctx context.Context) (context.Context, func()) {
	return context.WithTimeout(ctx, requestTimeout+s.lockTimeout)
}

func (s *store) describeServer(ctx context.Context) error {
	rows, err := s.query(ctx, "SELECT DATABASE(), VERSION(), @@read_only, @@lower_case_table_names, @@innodb_flush_log_at_trx_commit, @@max_allowed_packet")
	if err != nil {
		return err
	}
	row := rows[0]
	if s.database = cmp.Or(s.database, row[0]); s.database == "" {
		return stage.Refuse(errors.New("the URL has no database; use mysql://USER@HOST/DATABASE"))
	}
	if row[2] != "0" && row[2] != "OFF" { // a replica's metadata may be out of date
		return stage.Refuse(errors.New("the server is read-only; connect to the primary"))
	}
	s.name, s.metadata = quoteName(s.database)+"."+quoteName(s.bareName), quoteName(s.database)+"."+metadataTable
	if row[3] != "0" {
		s.bareName = strings.ToLower(s.bareName)
	}
	s.mariaDB, s.durable, s.maxPacket = strings.Contains(row[1], "MariaDB"), row[4] == "1" || row[4] == "3", min(integer(row[5]), driverPacket)
	return nil
}

// visitRows calls visit with each row as text, which is nil for NULL, and closes rows.
func visitRows(rows *sql.Rows, visit func(row [][]byte) error) error {
	defer rows.Close()
	names, err := rows.Columns()
	row, targets := make([][]byte, len(names)), make([]any, len(names))
	for i := range row {
		targets[i] = (*sql.RawBytes)(&row[i])
	}
	for err == nil && rows.Next() {
		if err = rows.Scan(targets...); err == nil {
			err = visit(row)
		}
	}
	return cmp.Or(err, rows.Err())
}

// query returns a statement's rows as text, with "" for NULL.
func (s *store) query(ctx context.Context, statement string, args ...any) (all [][]string, err error) {
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	rows, err := s.db.QueryContext(ctx, statement, args...)
	if err != nil {
		return nil, err
	}
	err = visitRows(rows, func(row [][]byte) error {
		texts := make([]string, len(row))
		for i, value := range row {
			texts[i] = string(value)
		}
		all = append(all, texts)
		return nil
	})
	return all, err
}

func (s *store) exec(ctx context.Context, statement string) error {
	_, err := s.query(ctx, statement)
	return err
}

// check has the server validate a statement and its privileges without running it.
func (s *store) check(ctx context.Context, statement string) error {
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	prepared, err := s.db.PrepareContext(ctx, statement)
	if err != nil {
		return refuse(err)
	}
	return prepared.Close()
}

func (s *store) createMetadata() string {
	return "CREATE TABLE IF NOT EXISTS " + s.metadata + " (target varbinary(255), name varbinary(255), data longblob NOT NULL, PRIMARY KEY (target, name)) ENGINE = InnoDB"
}

func (s *store) updateRecord() string {
	return "UPDATE " + s.metadata + " SET data = ? WHERE target = ? AND name = ? AND data = ?"
}

func (s *store) insertRecord() string {
	return "INSERT INTO " + s.metadata + " (data, target, name) VALUES (?, ?, ?)"
}

// setUp creates the metadata table, unless the run is bound to fail.
func (s *store) setUp(ctx context.Context) error {
	columns, err := s.columns(ctx)
	if err != nil {
		return err
	}
	if columns == nil && !s.CreateTable { // a dropped table opens, so that its records can be read
		if id, _ := s.Get(ctx, stage.IDNote); id == nil {
			return s.missing()
		}
	}
	err = s.check(ctx, s.updateRecord())
	if errorNumber(err) == noSuchTable {
		_, err = s.query(ctx, s.createMetadata())
	}
	if dbconn.Permanent(err) {
		return fmt.Errorf("%w; the user needs the privileges CREATE, SELECT, INSERT and UPDATE on %s", err, s.metadata)
	}
	return err
}

func (s *store) Get(ctx context.Context, name string) ([]byte, error) {
	rows, err := s.query(ctx, "SELECT data FROM "+s.metadata+" WHERE target = ? AND name = ?", s.bareName, name)
	if errorNumber(err) == noSuchTable {
		return nil, nil
	}
	if len(rows) == 0 {
		return nil, err
	}
	return []byte(rows[0][0]), err
}

func (s *store) List(ctx context.Context, prefix string) (names []string, err error) {
	rows, err := s.query(ctx, "SELECT name FROM "+s.metadata+" WHERE target = ? AND name >= ? AND name < ?", s.bareName, prefix, prefix+"\x7f")
	for _, row := range rows {
		names = append(names, row[0])
	}
	return names, err
}

func (s *store) Swap(ctx context.Context, swap upsert.Swap) error {
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	if len(swap.New)+packetOverhead > s.maxPacket {
		return fmt.Errorf("%s has %d bytes; raise the server's max_allowed_packet, or use fewer checkpoints", swap.Name, len(swap.New))
	}
	if swap.Old != nil {
		return swapped(s.db.ExecContext(ctx, s.updateRecord(), swap.New, s.bareName, swap.Name, swap.Old))
	}
	return swapped(s.db.ExecContext(ctx, s.insertRecord(), swap.New, s.bareName, swap.Name))
}

func swapped(result sql.Result, err error) error {
	var rows int64
	if err == nil {
		rows, err = result.RowsAffected()
	}
	if err == nil && rows == 0 || errorNumber(err) == duplicateKey {
		return upsert.ErrConflict
	}
	return err
}
