package dbconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
)

const cleartextParam = "enable-cleartext-plugin"

var mysqlParams = append([]string{"socket", "connect-timeout", "ssl-mode", "ssl-ca", "ssl-cert", "ssl-key", "charset", cleartextParam}, routeParams...)

// Temporary errors, of which the last two share the SQLSTATE of a bad query.
const (
	mysqlServerFull         = 1040
	mysqlTooManyConnections = 1203
	mysqlUserLimit          = 1226
)

// RedactMySQL validates a MySQL or MariaDB URL and returns it without its secrets.
func RedactMySQL(url string) (string, error) { return redact(url, mysqlParams) }

// MySQL returns a connector for a URL. The password defaults to MYSQL_PWD. Sessions use utf8mb4,
// whatever the URL's charset, and UTC, in which TIMESTAMP values are unambiguous.
//
// A request that is not prepared may have several statements, so it must never include SQL that a
// user has written.
func MySQL(url string) (driver.Connector, error) {
	a, err := parse(url, mysqlParams)
	if err != nil {
		return nil, err
	}
	cfg, err := mysqlConfig(a)
	if err != nil {
		return nil, err
	}

	cfg.MultiStatements = true
	return mysqlConnector{cfg, a.route}.watched(), nil
}

// MySQLTimeout returns the network_timeout of a URL that MySQL has accepted.
func MySQLTimeout(url string) time.Duration {
	a, _ := parse(url, mysqlParams)
	return a.route.timeout()
}

func mysqlConfig(a address) (*mysql.Config, error) {
	cfg := mysql.NewConfig()
	cfg.User = cmp.Or(a.user, os.Getenv("USER"))
	cfg.Passwd = cmp.Or(a.password, os.Getenv("MYSQL_PWD"))
	cfg.DBName = a.database
	cfg.Logger, cfg.Timeout = &mysql.NopLogger{}, connectTimeout
	cfg.DialFunc = new(net.Dialer).DialContext
	if dial := a.route.dialer(); dial != nil {
		cfg.DialFunc = dial
	}
	cfg.Params = map[string]string{"time_zone": "'+00:00'"}
	if err := cfg.Apply(mysql.Charset("utf8mb4", "")); err != nil {
		return nil, err
	}
	if seconds := a.params.Get("connect-timeout"); seconds != "" {
		n, err := strconv.Atoi(seconds)
		if err != nil || n <= 0 {
			return nil, configError("connect-timeout must be a positive number of seconds")
		}
		cfg.Timeout = time.Duration(n) * time.Second
	}
	host, port, err := net.SplitHostPort(a.hosts)
	if err != nil {
		host, port = strings.Trim(a.hosts, "[]"), "3306"
	}
	host = cmp.Or(host, "localhost")
	if strings.EqualFold(a.params.Get("ssl-mode"), "VERIFY_CA") && a.params.Get("ssl-ca") == "" {
		a.params.Set("ssl-mode", "VERIFY_IDENTITY") // anyone can get a certificate from a public CA
	}
	cfg.Net, cfg.Addr = "tcp", net.JoinHostPort(host, port)
	if socket := a.params.Get("socket"); socket != "" {
		cfg.Net, cfg.Addr = "unix", socket
	} else if err := configureTLS(cfg, host, a.params); err != nil {
		return nil, configError(err.Error())
	}
	return cfg, allowCleartext(cfg, a.params)
}

// allowCleartext lets the driver send the password itself, as IAM, PAM and LDAP logins require. The
// default ssl-mode would give it to anyone on the network path, so another must be chosen.
func allowCleartext(cfg *mysql.Config, params url.Values) (err error) {
	if !params.Has(cleartextParam) {
		return nil
	}
	if cfg.AllowCleartextPasswords, err = strconv.ParseBool(params.Get(cleartextParam)); err != nil {
		return configError(cleartextParam + " must be true or false")
	}
	if cfg.AllowCleartextPasswords && cfg.AllowFallbackToPlaintext {
		return configError(cleartextParam + " sends the password itself, which ssl-mode=PREFERRED does not protect; " +
			"set ssl-ca or ssl-mode=VERIFY_IDENTITY, or ssl-mode=DISABLED behind a local proxy")
	}
	return nil
}

// mysqlConnector implements driver.Connector.
type mysqlConnector struct {
	cfg   *mysql.Config
	route route
}

func (mysqlConnector) Driver() driver.Driver { return mysql.MySQLDriver{} }

func (c mysqlConnector) Connect(ctx context.Context) (conn driver.Conn, err error) {
	err = c.route.logIn(ctx, c.cfg.Passwd, func(password string) error {
		cfg := c.cfg.Clone()
		cfg.Passwd = password
		conn, err = connectMySQL(ctx, cfg)
		return err
	})
	return conn, err
}

// connectMySQL limits the whole handshake; the driver's own timeout covers only dialing.
func connectMySQL(ctx context.Context, cfg *mysql.Config) (driver.Conn, error) {
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	conn, err := connector.Connect(ctx)
	if err == context.DeadlineExceeded {
		err = fmt.Errorf("log in at %s: the server has not answered: %w", cfg.Addr, err)
	}
	if errors.Is(err, mysql.ErrCleartextPassword) {
		err = configError("the server asks for the password in cleartext, as for an IAM, PAM or LDAP login; add " + cleartextParam + "=true to the URL")
	}
	return conn, Classify(err)
}

// configureTLS applies the ssl-* parameters, which are named after the mysql client's options.
func configureTLS(cfg *mysql.Config, host string, params url.Values) error {
	c, mode := &tls.Config{ServerName: host}, strings.ToUpper(params.Get("ssl-mode"))
	if name := params.Get("ssl-ca"); name != "" {
		pem, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("ssl-ca: %w", err)
		}
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(pem) {
			return fmt.Errorf("ssl-ca: %s contains no PEM certificate", name)
		}
		if mode == "" || mode == "PREFERRED" || mode == "REQUIRED" {
			mode = "VERIFY_CA"
		}
	}
	if params.Has("ssl-cert") || params.Has("ssl-key") {
		pair, err := tls.LoadX509KeyPair(params.Get("ssl-cert"), params.Get("ssl-key"))
		if err != nil {
			return fmt.Errorf("ssl-cert and ssl-key: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	switch mode {
	case "DISABLED":
		return nil
	case "", "PREFERRED":
		c.InsecureSkipVerify, cfg.AllowFallbackToPlaintext = true, true
	case "REQUIRED":
		c.InsecureSkipVerify = true
	case "VERIFY_CA":
		c.InsecureSkipVerify = true // replaced by a check that ignores the host name
		c.VerifyConnection = func(s tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
			for _, cert := range s.PeerCertificates[1:] {
				options.Intermediates.AddCert(cert)
			}
			_, err := s.PeerCertificates[0].Verify(options)
			return err
		}
	case "VERIFY_IDENTITY":
	default:
		return errors.New("ssl-mode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY")
	}
	cfg.TLS = c
	return nil
}
