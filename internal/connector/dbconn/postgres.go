package dbconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/message/secret"
)

var postgresParams = append([]string{
	"host", "port", "dbname", "passfile", "service", "servicefile", "connect_timeout", "options",
	"application_name", "search_path", "timezone", "target_session_attrs", "require_auth", "channel_binding",
	"ssl", "sslmode", "sslrootcert", "sslcert", "sslcertmode", "sslkey", "sslpassword", "sslsni", "sslnegotiation",
}, routeParams...)

// RedactPostgres validates a PostgreSQL URL and returns it without its secrets.
func RedactPostgres(url string) (string, error) { return redact(url, postgresParams) }

// Postgres returns the connection settings for a URL. Like libpq, it takes missing ones from the
// service file, PG* variables and password file.
func Postgres(url string) (*PostgresConfig, error) {
	a, err := parse(url, postgresParams)
	if err != nil {
		return nil, err
	}
	var options pgconn.ParseConfigOptions
	if password := a.params.Get("sslpassword"); password != "" {
		options.GetSSLPassword = func(context.Context) string { return password }
	}
	cfg, err := pgconn.ParseConfigWithOptions(a.forDriver(), options) // its errors quote the URL
	if err != nil {
		err = cmp.Or(secret.CheckPathVariables("PGSSLKEY", "PGSSLCERT", "PGSSLROOTCERT", "PGSERVICEFILE"), err)
		return nil, configError(err.Error())
	}
	verifyHost(cfg.TLSConfig, cfg.Host)
	for _, fallback := range cfg.Fallbacks {
		verifyHost(fallback.TLSConfig, fallback.Host)
	}
	cfg.Password = cmp.Or(a.password, cfg.Password)
	cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, connectTimeout)
	// PgBouncer rejects most other startup parameters; use SET LOCAL for those.
	cfg.RuntimeParams["client_encoding"] = "UTF8"
	cfg.RuntimeParams["application_name"] = cmp.Or(cfg.RuntimeParams["application_name"], "clinkctl")
	if dial := a.route.dialer(); dial != nil {
		cfg.DialFunc = dial
		cfg.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil } // the bastion resolves it
	}
	return &PostgresConfig{Config: cfg, route: a.route}, nil
}

// defaultSockets are the directories in which the driver looks for a local server.
var defaultSockets = []string{"/var/run/postgresql", "/run/postgresql", "/private/tmp", "/tmp"}

// PostgresDatabase returns the database that a URL leads to, as DATABASE, or "" if the settings are
// invalid. If the URL names neither a host nor a service, it returns DATABASE at HOST:PORT[,...].
func PostgresDatabase(url string) string {
	cfg, err := Postgres(url)
	if err != nil {
		return ""
	}
	database := cmp.Or(cfg.Database, cfg.User)
	if a, _ := parse(url, postgresParams); a.hosts != "" && a.hosts[0] != ':' || a.params.Get("host") != "" || a.params.Get("service") != "" {
		return database
	}
	var servers []string
	for _, f := range append(cfg.Fallbacks, &pgconn.FallbackConfig{Host: cfg.Host, Port: cfg.Port}) {
		host := f.Host
		if slices.Contains(defaultSockets, host) {
			host = "localhost"
		} else if !strings.HasPrefix(host, "/") {
			host = strings.ToLower(host)
		}
		servers = append(servers, net.JoinHostPort(host, strconv.Itoa(int(f.Port))))
	}
	slices.Sort(servers)
	return database + " at " + strings.Join(slices.Compact(servers), ",")
}

// verifyHost turns verify-ca without a CA file into verify-full, because anyone can get a certificate
// from a public CA. It inspects the result, since the mode may come from PGSSLMODE or a service file.
func verifyHost(c *tls.Config, host string) {
	if c != nil && c.VerifyPeerCertificate != nil && c.RootCAs == nil {
		c.InsecureSkipVerify = false
		c.VerifyPeerCertificate = nil
		c.ServerName = host
	}
}
