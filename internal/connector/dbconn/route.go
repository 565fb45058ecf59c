package dbconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/sshlogin"
	"github.com/clinkctl/clinkctl/internal/connector/tunnel"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/internal/passwordcmd"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	sshPrefix       = "ssh_"
	sshHost         = "ssh_host"
	sshUser         = "ssh_user"
	sshKeyFile      = "ssh_key_file"
	sshPassphrase   = "ssh_key_passphrase"
	sshKnownHosts   = "ssh_known_hosts"
	sshHostKey      = "ssh_host_key"
	passwordCommand = "password_command"
	networkTimeout  = "network_timeout"
)

var routeParams = []string{sshHost, sshUser, sshKeyFile, sshPassphrase, sshKnownHosts, sshHostKey, passwordCommand, networkTimeout}

// route has the parameters of a URL that say how to get to its database, but not which one that is. They
// hold no secret.
type route url.Values

func (r route) get(name string) string { return url.Values(r).Get(name) }

// commandVariable returns the variable that holds the password command, if the route has one.
func (r route) commandVariable() (name string, ok bool) {
	return strings.CutPrefix(r.get(passwordCommand), "env:")
}

var variableReference = regexp.MustCompile(`^env:[A-Za-z_]\w*$`)

// checkRouteParam returns an error that continues the parameter's name. It never quotes the value.
func checkRouteParam(name, value string) error {
	switch {
	case value == "":
		return errors.New("is empty; check for an unset variable, or remove it")
	case name == sshHost && (!hostPort.MatchString(value) || value[0] == ':'):
		return errors.New("must be HOST or HOST:PORT; give the user as ssh_user")
	case name == sshKeyFile:
		return cmp.Or(secret.CheckPath(value), sshlogin.CheckKey(value))
	case name == sshKnownHosts:
		return cmp.Or(secret.CheckPath(value), sshlogin.CheckPath(value))
	case name == sshPassphrase:
		return secret.CheckReference(value)
	case name == sshHostKey:
		return sshlogin.CheckHostKey(value)
	case name == passwordCommand && !variableReference.MatchString(value):
		return errors.New("must be env:NAME, where that variable holds the command")
	case name == networkTimeout:
		timeout, err := time.ParseDuration(value)
		if err != nil || timeout < minNetworkTimeout || timeout > maxNetworkTimeout {
			return errors.New("must be a duration from 2s to 24h, such as 5m")
		}
	}
	return nil
}

// timeout returns how long each end of a connection waits for a sign of life from the other.
func (r route) timeout() time.Duration {
	timeout, _ := time.ParseDuration(r.get(networkTimeout)) // it is valid or absent
	return cmp.Or(timeout, defaultNetworkTimeout)
}

// takeRoute moves the parameters of the route out of the others, and validates them.
func (a *address) takeRoute() error {
	a.route = route{}
	for _, name := range routeParams {
		if !a.params.Has(name) {
			continue
		}
		value := a.params.Get(name)
		err := checkRouteParam(name, value)
		if err == nil && strings.HasPrefix(name, sshPrefix) && name != sshHost && a.route.get(sshHost) == "" {
			err = errors.New("requires ssh_host")
		}
		isPath := name == sshKeyFile && !sshlogin.IsVariable(value) || name == sshKnownHosts
		if isPath && err == nil {
			value, err = filepath.Abs(strings.TrimPrefix(value, "file:")) // a run may be resumed from another directory
		}
		if err != nil {
			return configError(fmt.Sprintf("the URL parameter %s %v", name, err))
		}
		a.route[name] = []string{value}
		a.params.Del(name)
	}
	switch {
	case a.route.get(sshHostKey) != "" && a.route.get(sshKnownHosts) != "":
		return configError("ssh_known_hosts is not read if ssh_host_key is set; remove one of them")
	case a.route.get(passwordCommand) != "" && a.password != "":
		return configError("the URL has both a password and password_command; remove one of them")
	}
	return nil
}

// identifyingBastion returns the bastion if the URL names the database relative to it, or else "".
func (a address) identifyingBastion() string {
	for host := range strings.SplitSeq(cmp.Or(a.params.Get("socket"), a.params.Get("host"), unescape(a.hosts)), ",") {
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		host = strings.ToLower(strings.Trim(host, "[]"))
		isLocal := host == "" || host == "localhost" || host[0] == '/' || net.ParseIP(host).IsLoopback()
		if isLocal {
			return strings.TrimSuffix(a.route.get(sshHost), ":22")
		}
	}
	return ""
}

// resources returns what a route adds to stage.Server.Resources.
func (r route) resources() (all []string) {
	if host := r.get(sshHost); host != "" {
		all = append(all, "ssh://"+strings.TrimPrefix(r.get(sshUser)+"@", "@")+host)
	}
	for _, name := range []string{sshKeyFile, sshPassphrase, sshKnownHosts} {
		if value := r.get(name); sshlogin.IsVariable(value) {
			all = append(all, value)
		} else if value != "" {
			all = append(all, "file:"+strings.TrimPrefix(value, "file:"))
		}
	}
	return all
}

// dialer returns how to connect through the bastion, or nil if there is none.
func (r route) dialer() DialFunc {
	if r.get(sshHost) == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(r.get(sshHost))
	if err != nil {
		host, port = strings.Trim(r.get(sshHost), "[]"), "22"
	}
	login := sshlogin.Login{
		User: cmp.Or(r.get(sshUser), localUser()), Host: net.JoinHostPort(strings.ToLower(host), port),
		KeyFile: r.get(sshKeyFile), Passphrase: r.get(sshPassphrase), KnownHosts: r.get(sshKnownHosts), HostKey: r.get(sshHostKey),
		Timeout: connectTimeout, Prefix: sshPrefix,
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return tunnel.Dial(ctx, login, network, address)
	}
}

func localUser() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return os.Getenv("USER")
}

// logIn calls login with the password of the route's command, or else with a fixed one. Its error says
// which hop has failed.
func (r route) logIn(ctx context.Context, password string, login func(password string) error) (err error) {
	attempt := func(password string) error {
		err := login(password)
		if hop, ok := errors.AsType[*tunnel.Error](err); ok {
			return hop // a driver repeats it for each TLS mode
		}
		if err != nil && r.get(sshHost) != "" {
			return fmt.Errorf("through bastion %s: %w", r.get(sshHost), err)
		}
		return err
	}
	variable, hasCommand := r.commandVariable()
	if !hasCommand {
		return attempt(password)
	}
	return passwordcmd.Use(ctx, variable, attempt)
}

// isRouteRefused reports whether err shows a route that needs other settings.
func isRouteRefused(err error) bool {
	hop, failed := errors.AsType[*tunnel.Error](err)
	return failed && hop.Permanent || errors.Is(err, cause.ErrUnequipped)
}

// hasUnusualCommand reports whether only the job's own command may run the route's password command.
func (r route) hasUnusualCommand() bool {
	variable, hasCommand := r.commandVariable()
	return hasCommand && !passwordcmd.IsConventional(variable)
}

// Connection returns the URL of a table's server, which is the job's or else the stored one. Whoever has
// written the latter must not get to choose any variable as a command.
func Connection(at stage.Place) (string, error) {
	connection := at.Connection()
	if at.URL != "" {
		return connection, nil
	}
	a, err := parse(connection, slices.Concat(postgresParams, mysqlParams, []string{"table"}))
	if err == nil && a.route.hasUnusualCommand() {
		err = configError("a stored run names the variable of its password_command, which is run only if its name ends in PASSWORD_COMMAND or TOKEN_COMMAND; " +
			"repeat the job's own command instead")
	}
	return connection, err
}
