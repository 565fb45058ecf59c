package dbconn

import (
	"context"
	"database/sql/driver"
	"regexp"
	"slices"
	"strconv"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/stage"
)

const zoneParam = "time_zone"

var (
	mysqlSourceParams = append(slices.Clip(mysqlParams), zoneParam)
	// mysqlZone matches an offset, a name or SYSTEM. All are safe in an SQL string.
	mysqlZone = regexp.MustCompile(`^([+-]\d\d?:\d\d|[A-Za-z][\w/+-]*)$`)
)

// MySQLSource is the URL of a MySQL or MariaDB source, which may also have a time zone.
type MySQLSource struct {
	// Zone is the session's time zone, or "" for UTC. It is safe in an SQL string.
	Zone string
	// MultiStatements makes Connect open sessions that accept several statements in one request. They
	// must never be given SQL that a user has written.
	MultiStatements bool

	address address
}

// ParseMySQLSource validates a URL without any I/O.
func ParseMySQLSource(url string) (s MySQLSource, err error) {
	if s.address, err = parse(url, mysqlSourceParams); err != nil {
		return MySQLSource{}, err
	}
	params := s.address.params
	if s.Zone = params.Get(zoneParam); params.Has(zoneParam) && !mysqlZone.MatchString(s.Zone) {
		return MySQLSource{}, configError(zoneParam + " must be UTC, SYSTEM, an offset such as +09:00, or a zone such as Asia/Tokyo")
	}
	params.Del(zoneParam)
	if s.Zone == "UTC" || s.Zone == "+00:00" { // the server may have no names
		s.Zone = ""
	}
	return s, nil
}

// Redacted returns the URL without its secrets. It also omits the zone, so that a job which adds one
// keeps its keys and its position.
func (s MySQLSource) Redacted() string { return s.address.redacted() }

// Connect opens a session like those of MySQL, which starts in UTC. The server ends it unless the
// caller sends a request, or reads a good part of a pending result, once per heartbeat of the Link.
func (s MySQLSource) Connect(ctx context.Context) (driver.Conn, *Link, error) {
	cfg, err := mysqlConfig(s.address)
	if err != nil {
		return nil, nil, err
	}

	// The server is idle from the moment that it has sent a result's end, and a slow client then
	// still has to empty the sockets' buffers.
	seconds := int(s.address.route.timeout().Seconds())
	cfg.Params["net_write_timeout"] = strconv.Itoa(seconds)
	cfg.Params["wait_timeout"] = strconv.Itoa(seconds * 5 / 3)
	cfg.DialFunc = Paced(cfg.DialFunc, ResultPause)
	cfg.MultiStatements = s.MultiStatements

	conn, socket, err := mysqlConnector{cfg, s.address.route}.connectWithSocket(ctx)
	if err != nil {
		return nil, nil, err
	}
	socket.watch()
	return conn, socket.link, nil
}

// Config returns the URL's settings, with a DialFunc, for a client other than the driver.
func (s MySQLSource) Config() (*mysql.Config, error) {
	cfg, err := mysqlConfig(s.address)
	if err != nil {
		return nil, err
	}
	return mysqlConnector{cfg, s.address.route}.watched().cfg, nil
}

// LogIn calls login with the password for a new connection of such a client.
func (s MySQLSource) LogIn(ctx context.Context, cfg *mysql.Config, login func(password string) error) error {
	return s.address.route.logIn(ctx, cfg.Passwd, login)
}

// MySQLSourceServer describes the URL of a source.
func MySQLSourceServer(url string) (stage.Server, error) {
	return describe(url, "mysql", mysqlSourceParams)
}
