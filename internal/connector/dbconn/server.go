package dbconn

import (
	"maps"
	neturl "net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/stage"
)

var (
	serverParams = []string{"host", "port", "socket", "service"}
	fileParams   = []string{"passfile", "servicefile", "sslrootcert", "sslcert", "sslkey", "ssl-ca", "ssl-cert", "ssl-key"}
	// locator matches the parameters that are part of stage.Server.Address.
	locator = regexp.MustCompile(`^(host|port|dbname|service|socket)=[\w.,:/%-]*$`)
)

// PostgresServer describes a PostgreSQL URL.
func PostgresServer(url string) (stage.Server, error) {
	return describe(url, "postgres", postgresParams)
}

// MySQLServer describes a MySQL or MariaDB URL.
func MySQLServer(url string) (stage.Server, error) { return describe(url, "mysql", mysqlParams) }

// Server describes a URL of the dialect.
func (d Dialect) Server(url string) (stage.Server, error) {
	e, err := d.Parse(url)
	if err != nil {
		return stage.Server{}, err
	}
	s, err := describe(url, d.Scheme, d.known())
	if strings.EqualFold(e.Params.Get("ssl-mode"), "VERIFY_CA") && e.Params.Get("ssl-ca") == "" {
		s.Warnings = append(s.Warnings, message.Warnf(message.OfDestination, "ssl-mode=VERIFY_CA without ssl-ca accepts any public certificate").
			WithFix("set ssl-ca, or use VERIFY_IDENTITY"))
	}
	return s, err
}

func describe(url, scheme string, known []string) (stage.Server, error) {
	a, err := parse(url, known)
	if err != nil {
		return stage.Server{}, err
	}
	s := stage.Server{Address: a.location, HasSecret: a.password != "" || a.params.Get("sslpassword") != ""}
	s.Route = encode(neturl.Values(a.route))
	s.Resources = a.route.resources()
	if a.route.hasUnusualCommand() {
		s.Warnings = append(s.Warnings, message.Warnf(message.OfDestination, "for a destination, resume, verify and gc run this password_command only if they get the job itself").
			WithFix("to let them work from its name, end the variable's name in PASSWORD_COMMAND or TOKEN_COMMAND"))
	}
	if bastion := a.identifyingBastion(); bastion != "" {
		a.locators = append(a.locators, sshHost+"="+bastion)
	}
	if len(a.locators) > 0 {
		s.Address += "?" + strings.Join(slices.Sorted(slices.Values(a.locators)), "&")
	}
	for host := range strings.SplitSeq(a.hosts, ",") {
		s.Resources = append(s.Resources, scheme+"://"+host)
	}
	for _, name := range slices.Sorted(maps.Keys(a.params)) {
		switch value := a.params.Get(name); {
		case slices.Contains(serverParams, name):
			for each := range strings.SplitSeq(value, ",") {
				s.Resources = append(s.Resources, scheme+"://?"+name+"="+each)
			}
		case value == "" && strings.HasPrefix(name, "ssl") && name != "sslpassword":
			s.Warnings = append(s.Warnings, message.Warnf(message.OfDestination, "the URL parameter %s is empty, so the connection may be unverified or unencrypted", name).
				WithFix("check for an unset variable, or remove the parameter"))
		case value != "" && slices.Contains(fileParams, name) && name+"="+value != "sslrootcert=system":
			s.Resources = append(s.Resources, "file:"+value)
		}
	}
	return s, nil
}
