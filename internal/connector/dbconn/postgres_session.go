package dbconn

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

const sessionKey = "dbconn.session"

// terminateTimeout bounds the attempt to end a session that no longer answers.
const terminateTimeout = 3 * time.Second

// postgresSession is the server's end of a connection from ConnectPostgres.
type postgresSession struct {
	link   *Link
	conn   *pgconn.PgConn
	config *PostgresConfig

	// selector is a condition on pg_stat_activity that only this session meets. It is "" if a pooler
	// may be in between, whose server sessions also serve other clients.
	selector string
	// localLimits is the result of LocalLimits.
	localLimits string
}

func sessionOf(conn *pgconn.PgConn) *postgresSession {
	return conn.CustomData()[sessionKey].(*postgresSession)
}

// PostgresLink returns the Link of a connection.
func PostgresLink(conn *pgconn.PgConn) *Link { return sessionOf(conn).link }

// IsDirect reports whether a connection is known to have a server session to itself. Any other must
// leave no setting or lock behind when a transaction ends.
func IsDirect(conn *pgconn.PgConn) bool { return sessionOf(conn).selector != "" }

// LocalLimits returns the statements, each after a semicolon, that make the server end the current
// transaction if its client is lost or suspended. A direct connection has these limits already, and gets "".
func LocalLimits(conn *pgconn.PgConn) string { return sessionOf(conn).localLimits }

// postgresLimit is a server setting that bounds the life of a session without a client.
type postgresLimit struct {
	name  string
	value int64
}

// limits returns the settings that the server's version has. The URL's options override those about TCP.
func (s *postgresSession) limits() (limits []postgresLimit) {
	var version int
	_, _ = fmt.Sscanf(s.conn.ParameterStatus("server_version"), "%d", &version) // an unknown one gets no limits
	options := strings.ToLower(s.config.RuntimeParams["options"])
	add := func(since int, name string, value int64) {
		if version >= since && !strings.Contains(options, name+"=") {
			limits = append(limits, postgresLimit{name, value})
		}
	}

	// Keepalives cover an idle session, and the user timeout one that is sending. A session that is
	// computing does not look at its socket without the check interval.
	timeout := s.link.timeout
	add(9, "tcp_keepalives_idle", max(1, int64(timeout.Seconds()/3)))
	add(9, "tcp_keepalives_interval", max(1, int64(timeout.Seconds()/9)))
	add(9, "tcp_keepalives_count", 6)
	add(12, "tcp_user_timeout", timeout.Milliseconds())
	add(14, checkInterval, timeout.Milliseconds()/9)

	// A live client keeps its transactions from looking idle; see postgresStream. A replication connection
	// cannot, but locks no table.
	idleLimit := timeout.Milliseconds()
	if s.config.RuntimeParams["replication"] != "" {
		idleLimit = 0
	}
	if version >= 10 {
		limits = append(limits, postgresLimit{"idle_in_transaction_session_timeout", idleLimit})
	}

	if s.config.MayIdle && version >= 14 {
		limits = append(limits, postgresLimit{"idle_session_timeout", 0})
	}
	return limits
}

// LiftTransactionTimeout is an expression that turns off transaction_timeout for the current transaction, on
// the servers that have that setting.
const LiftTransactionTimeout = `CASE WHEN current_setting('transaction_timeout', true) <> '0' THEN set_config('transaction_timeout', '0', true) END`

// checkInterval is a setting that servers reject on some platforms.
const checkInterval = "client_connection_check_interval"

// setUpQuery applies the limits in the JSON object %[2]s if the session has the process ID %[1]d, which
// was announced at login. A pooler announces an ID of its own.
const setUpQuery = `SELECT is_direct, is_linux, extract(epoch FROM now()) AS now, extract(epoch FROM pg_postmaster_start_time()) AS started,
		(SELECT count(set_config(key, value, false)) FROM json_each_text('%[2]s')
			WHERE is_direct AND (is_linux OR key <> '` + checkInterval + `')) AS applied
	FROM (SELECT pg_backend_pid() = %[1]d AS is_direct, strpos(version(), 'linux') > 0 AS is_linux) server`

// setUp finds out whether the connection is direct, and applies the limits if so.
func (s *postgresSession) setUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(s.link.timeout, minProbeTime))
	defer cancel()

	var pairs []string
	for _, limit := range s.limits() {
		pairs = append(pairs, fmt.Sprintf("%q: %d", limit.name, limit.value))
	}
	type serverFacts struct {
		IsDirect, IsLinux     bool
		Now, Started, Applied string
	}
	query := fmt.Sprintf(setUpQuery, s.conn.PID(), "{"+strings.Join(pairs, ", ")+"}")
	server, err := CollectOne[serverFacts](QueryLast(ctx, s.conn, query))
	if Permanent(err) && !s.conn.IsClosed() {
		return nil // a server that only speaks the protocol has no such limits
	}
	if err != nil {
		return fmt.Errorf("set up the session: %w", err)
	}

	// The times keep a reused process ID, or one on another server, from matching.
	if server.IsDirect {
		s.selector = fmt.Sprintf("pid = %d AND extract(epoch FROM backend_start) <= %s AND abs(extract(epoch FROM pg_postmaster_start_time()) - %s) < 0.001",
			s.conn.PID(), server.Now, server.Started)
		return nil
	}

	for _, limit := range s.limits() {
		if server.IsLinux || limit.name != checkInterval {
			s.localLimits += fmt.Sprintf("; SET LOCAL %s = %d", limit.name, limit.value)
		}
	}
	return nil
}

// isWorking implements watchedSession. Behind a pooler, any session like this one counts.
func (s *postgresSession) isWorking(ctx context.Context) (bool, error) {
	selector := s.selector
	if selector == "" {
		selector = `pid <> pg_backend_pid() AND usename = session_user AND datname = current_database()
			AND application_name = current_setting('application_name') AND query <> current_query()`
	}

	rows, err := s.queryBeside(ctx, `SELECT 1 FROM pg_catalog.pg_stat_activity
		WHERE state NOT LIKE 'idle%' AND wait_event_type IS DISTINCT FROM 'Client' AND `+selector)
	return !rows.Empty(), err
}

// abandon implements watchedSession.
func (s *postgresSession) abandon() {
	s.terminate()
	_ = s.conn.Conn().Close() // the interrupted call reports the failure
}

// terminate tries to end the session from a second connection. The server would keep it for as long
// as a stuck tunnel answers its keepalives.
func (s *postgresSession) terminate() {
	if s.selector == "" {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), terminateTimeout)
	defer cancel()
	_, _ = s.queryBeside(ctx, "SELECT pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity WHERE "+s.selector) // nothing else is left to try
}

// queryBeside runs a query on a new connection to the session's server.
func (s *postgresSession) queryBeside(ctx context.Context, query string) (Result, error) {
	cfg := s.config.Copy()
	cfg.DialFunc = pinned(cfg.DialFunc, s.conn.Conn().RemoteAddr())
	cfg.BuildFrontend = pgproto3.NewFrontend
	cfg.OnNotice = nil
	delete(cfg.RuntimeParams, "replication")

	conn, err := cfg.logIn(ctx)
	if err != nil {
		return Result{}, err
	}
	defer conn.Close(ctx)

	// A user who acts as a group role by default could not see their own sessions.
	return QueryLast(ctx, conn, "SET LOCAL ROLE NONE; "+query)
}
