package webhdfs

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/kerberos"
	"github.com/clinkctl/clinkctl/stage/namenode"
	"github.com/clinkctl/clinkctl/stage/options"
)

// Ports of NameNodes. https://hadoop.apache.org/docs/stable/hadoop-project-dist/hadoop-hdfs/hdfs-default.xml
const (
	httpPort  = "9870"
	httpsPort = "9871"
)

// Defaults.
const (
	defaultBlock   = 128 << 20 // bytes
	defaultRetries = 8
	defaultTimeout = time.Minute
)

// settings are the options of a destination, read.
type settings struct {
	// How the NameNode is reached: nothing of this changes what is written.
	namenodes       []string
	context         string // of a gateway: what comes before /webhdfs/v1
	tls             bool
	ca, proxy       string
	user            string
	basic           string // where user:password is
	delegationToken string // where the token is
	kerberos        kerberos.Options
	hosts           map[string]string
	checksum        bool
	retries         int           // tries of a request
	limitsRetries   bool          // the job sets retries
	timeout         time.Duration // of a call, and of an upload that does not move
	// What files are.
	block                   int64 // bytes
	replication, permission string
}

func knownOptions() []options.Option[settings] {
	return append(kerberos.Known(func(s *settings) *kerberos.Options { return &s.kerberos }), []options.Option[settings]{
		{Name: "namenodes", Resource: setting.Host, Help: "NameNodes to fail over between, as host or host:port; default: the URL's host", Read: options.Texts(func(s *settings) *[]string { return &s.namenodes }, checkNode)},
		{Name: "context", Help: "Gateway path before /webhdfs/v1, such as /gateway/default for Knox", Read: options.Text(func(s *settings) *string { return &s.context }, checkContext)},
		{Name: "tls", Help: "Connect over HTTPS", Read: options.Truth(func(s *settings) *bool { return &s.tls })},
		{Name: "ca", Resource: setting.File, Help: "PEM file of CA certificates, with tls; default: the system's", Read: options.Text(func(s *settings) *string { return &s.ca }, nil)},
		{Name: "proxy", Resource: setting.URL, Help: "Proxy URL without credentials, as http://host:port; default: HTTP_PROXY or HTTPS_PROXY", Read: options.Text(func(s *settings) *string { return &s.proxy }, options.CheckURL)},
		{Name: "user", Help: "User name for simple authentication; default: the server's static web user", Read: options.Text(func(s *settings) *string { return &s.user }, nil)},
		{Name: "basic", Resource: setting.Secret, Help: "Gateway credentials (user:password), as env:NAME or file:/path; requires tls", Read: options.Text(func(s *settings) *string { return &s.basic }, options.CheckReference)},
		{Name: "delegation_token", Resource: setting.Secret, Help: "Delegation token, as env:NAME or file:/path", Read: options.Text(func(s *settings) *string { return &s.delegationToken }, options.CheckReference)},
		{Name: "host_map", Resource: setting.Host, Help: "Address overrides for DataNodes, such as [dn1.internal=10.0.0.5, dn2:9864=localhost:19864]", Read: options.Pairs(func(s *settings) *map[string]string { return &s.hosts }, "[dn1.internal=10.0.0.5, dn2:9864=localhost:19864]")},
		{Name: "checksum", Help: "Verify each upload against its HDFS checksum; set to false for encryption zones and erasure coding. Length and fileId are always verified", Read: options.Truth(func(s *settings) *bool { return &s.checksum })},
		{Name: "retries", Help: "Maximum attempts per request; " + retry.OutageHelp, Read: options.Whole(func(s *settings) *int { return &s.retries }, 1, 100)},
		{Name: "timeout", Help: "Maximum wait for a response or for a stalled transfer", Read: options.Duration(func(s *settings) *time.Duration { return &s.timeout })},
		{Name: "block_size", Help: "HDFS block size of output files", Shape: true, Read: options.Size(func(s *settings) *int64 { return &s.block }, namenode.ParseBlock)},
		{Name: "replication", Help: "Replication factor of output files; default: the server's", Shape: true, Read: options.As(setting.Whole, func(s *settings, v any) error {
			n, err := strconv.Atoi(fmt.Sprint(v))
			if err != nil || n < 1 || n > 512 {
				return fmt.Errorf("must be an integer from 1 to 512, got %v", v)
			}
			s.replication = fmt.Sprint(n)
			return nil
		})},
		{Name: "permission", Help: `Octal mode of output files, in quotes, such as "640"; default: 644`, Shape: true, Read: options.Text(func(s *settings) *string { return &s.permission }, checkPermission)},
	}...)
}

func checkNode(host string) error {
	if err := namenode.CheckHost(host); err != nil {
		return fmt.Errorf("has an %w", err)
	}
	return nil
}

func checkContext(v string) error {
	if !strings.HasPrefix(v, "/") || path.Clean(v) != v || strings.ContainsAny(v, "?#%") {
		return fmt.Errorf("must be a path such as /gateway/default, got %q", v)
	}
	return nil
}

var octal = regexp.MustCompile(`^[01]?[0-7]{3}$`)

func checkPermission(v string) error {
	if !octal.MatchString(v) {
		return fmt.Errorf("must be an octal mode in quotes, such as \"640\", got %s", v)
	}
	return nil
}

func defaults() settings {
	return settings{checksum: true, retries: defaultRetries, timeout: defaultTimeout, block: defaultBlock}
}

// read reads options, all that is wrong with them at once.
func read(given map[string]any) (settings, error) {
	s := defaults()
	s.limitsRetries = given["retries"] != nil
	err := options.Read(scheme, knownOptions(), given, &s)
	return s, errors.Join(err, s.check())
}

// check compares options with each other.
func (s settings) check() error {
	var errs []error
	if s.ca != "" && !s.tls {
		errs = append(errs, options.Errorf(scheme, "ca", "requires tls: true"))
	}
	if s.basic != "" && !s.tls {
		errs = append(errs, options.Errorf(scheme, "basic", "would send the password unencrypted; %s", advice.Value("tls", "true").Set()))
	}
	if s.user != "" && s.delegationToken != "" {
		errs = append(errs, options.Errorf(scheme, "user", "cannot be combined with delegation_token; remove one of them"))
	}
	if s.kerberos.Use && (s.user != "" || s.delegationToken != "" || s.basic != "") {
		errs = append(errs, options.Errorf(scheme, "kerberos", "cannot be combined with user, delegation_token or basic; choose one method"))
	}
	errs = append(errs, s.kerberos.Check(scheme))
	for from, to := range s.hosts {
		for _, host := range []string{from, to} {
			if err := namenode.CheckHost(host); err != nil {
				errs = append(errs, options.Errorf(scheme, "host_map", "has an %w", err))
			}
		}
		if strings.Contains(from, ":") != strings.Contains(to, ":") && strings.Contains(to, ":") {
			errs = append(errs, options.Errorf(scheme, "host_map", "maps %s, which has no port, to an address with one; use host:port=host:port or host=host", from))
		}
	}
	return errors.Join(errs...)
}

// expand checks what a job says of a destination.
func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	at, err := namenode.ParseAddress(scheme, to)
	_, optionsErr := read(given)
	if err := errors.Join(err, optionsErr); err != nil {
		return stage.Place{}, err
	}
	reach, shape := options.Split(knownOptions(), given)
	return stage.Place{To: at.String(), Reach: reach, Shape: shape}, nil
}

// settingsOf reads the options of a destination in a plan.
func settingsOf(at stage.Place) (settings, error) { return read(options.Join(at.Reach, at.Shape)) }

// base is the address of a NameNode's WebHDFS.
func (s settings) base(host string) string {
	u := url.URL{Scheme: "http", Host: host, Path: s.context + "/webhdfs/v1"}
	port := httpPort
	if s.tls {
		u.Scheme, port = "https", httpsPort
	}
	if !strings.Contains(host, ":") {
		u.Host = host + ":" + port
	}
	return u.String()
}

// mapped is where a server is reached that a redirect names.
func (s settings) mapped(u *url.URL) {
	to, ok := s.hosts[u.Host]
	if !ok {
		to, ok = s.hosts[u.Hostname()]
	}
	if !ok {
		return
	}
	if port := u.Port(); port != "" && !strings.Contains(to, ":") {
		to += ":" + port
	}
	u.Host = to
}
