package dbconn

import (
	"context"
	"database/sql/driver"
	"net"
	"regexp"
	"slices"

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
	Zone    string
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
	if params.Del(zoneParam); s.Zone == "UTC" || s.Zone == "+00:00" { // the server may have no names
		s.Zone = ""
	}
	return s, nil
}

// Redacted returns the URL without its secrets. It also omits the zone, so that a job which adds one
// keeps its keys and its position.
func (s MySQLSource) Redacted() string { return s.address.redacted() }

// Connector is like MySQL. Its sessions start in UTC.
func (s MySQLSource) Connector() (driver.Connector, error) {
	cfg, err := s.Config()
	if err != nil {
		return nil, err
	}
	cfg.DialFunc = Paced(cfg.DialFunc, ResultPause)
	return mysqlConnector{cfg, s.address.route}, nil
}

// Config returns the settings of Connector, with a DialFunc, for a client other than the driver.
func (s MySQLSource) Config() (*mysql.Config, error) {
	cfg, err := mysqlConfig(s.address)
	if err == nil && cfg.DialFunc == nil {
		cfg.DialFunc = new(net.Dialer).DialContext
	}
	return cfg, err
}

// LogIn calls login with the password for a new connection of such a client.
func (s MySQLSource) LogIn(ctx context.Context, cfg *mysql.Config, login func(password string) error) error {
	return s.address.route.logIn(ctx, cfg.Passwd, login)
}

// MySQLSourceServer describes the URL of a source.
func MySQLSourceServer(url string) (stage.Server, error) {
	return describe(url, "mysql", mysqlSourceParams)
}
