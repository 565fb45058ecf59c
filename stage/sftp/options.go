package sftp

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/sshlogin"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
	"github.com/clinkctl/clinkctl/stage/options"
)

// address is a parsed URL. Nothing in it is percent-decoded.
type address struct {
	prefix           string // sftp://user@host[:port], as written
	user, host, path string // host has a port
}

// The user may contain an @, as e-mail addresses do.
var urlParts = regexp.MustCompile(`(?s)^(sftp://([^/:]+)@(\[[^/\]]+\]|[^/:@]+)(?::(\d+))?)(/.*)?$`)

// parseAddress does not quote a URL that may hold a password.
func parseAddress(url string) (address, error) {
	m := urlParts.FindStringSubmatch(url)
	if m == nil {
		return address{}, errors.New("expected sftp://USER@HOST[:PORT]/PATH, without a password; for that, set the option sftp.password to env:NAME or file:/path")
	}
	at := address{m[1], m[2], net.JoinHostPort(strings.ToLower(strings.Trim(m[3], "[]")), cmp.Or(m[4], "22")), "/" + strings.Trim(m[5], "/")}
	if path.Clean(at.path) != at.path {
		return address{}, fmt.Errorf("path %q must not contain an empty, . or .. segment", at.path)
	}
	return at, namenode.CheckHost(at.host)
}

func (a address) account() string { return a.user + "@" + a.host }

func (a address) String() string { return a.prefix + strings.TrimSuffix(a.path, "/") }

type settings struct {
	login
	metadataTo, tempName, upload string
}

// The values of the option upload.
const (
	uploadRename = "rename"
	uploadDirect = "direct"
)

func defaults() settings {
	return settings{login: login{Login: sshlogin.Login{Timeout: 2 * time.Minute, Prefix: sshlogin.SFTP}}, tempName: ".*.tmp", upload: uploadRename}
}

func knownOptions() []options.Option[settings] {
	return []options.Option[settings]{
		{Name: "key_file", Resource: setting.File, Help: "Private key, as a path or env:NAME; default, without password: ~/.ssh/id_* and ssh-agent",
			Read: options.Text(func(s *settings) *string { return &s.KeyFile }, sshlogin.CheckKey)},
		{Name: "key_passphrase", Resource: setting.Secret, Help: "Where to read the key's passphrase, as env:NAME or file:/path",
			Read: options.Text(func(s *settings) *string { return &s.Passphrase }, options.CheckReference)},
		{Name: "password", Resource: setting.Secret, Help: "Where to read the password, as env:NAME or file:/path",
			Read: options.Text(func(s *settings) *string { return &s.Password }, options.CheckReference)},
		{Name: "known_hosts", Resource: setting.File, Help: "File of trusted host keys; default: ~/.ssh/known_hosts and /etc/ssh/ssh_known_hosts",
			Read: options.Text(func(s *settings) *string { return &s.KnownHosts }, sshlogin.CheckPath)},
		{Name: "host_key", Help: "Trusted fingerprint, as SHA256:..., or several separated by commas; replaces known_hosts",
			Read: options.Text(func(s *settings) *string { return &s.HostKey }, sshlogin.CheckHostKey)},
		{Name: "legacy_algorithms", Help: "Also offer weak algorithms, such as CBC ciphers, for an old server",
			Read: options.Truth(func(s *settings) *bool { return &s.Legacy })},
		{Name: "timeout", Help: "How long to wait for a server that sends nothing",
			Read: options.Duration(func(s *settings) *time.Duration { return &s.Timeout })},
		{Name: "metadata_to", Resource: setting.URL, Help: "Full path or URL of a durable directory for commit records and manifests; default: the destination",
			Read: options.Text(func(s *settings) *string { return &s.metadataTo }, checkRecords)},
		{Name: "temp_name", Help: "Name of a file during its upload, in which * stands for a unique part",
			Read: options.Text(func(s *settings) *string { return &s.tempName }, checkTempName)},
		{Name: "upload", Help: "rename uploads under a temporary name and then renames the file; direct uploads under the final name, for servers that forbid renaming, so the receiver can see a partial file",
			Read: options.Choice(func(s *settings) *string { return &s.upload }, uploadRename, uploadDirect)},
	}
}

func matching(pattern, problem string) func(string) error {
	return func(text string) error {
		if !regexp.MustCompile(pattern).MatchString(text) {
			return errors.New(problem)
		}
		return nil
	}
}

func checkRecords(name string) error {
	if err := sshlogin.CheckPath(name); err != nil || location.IsURL(location.Local(name)) || filepath.IsAbs(location.Local(name)) {
		return err
	}
	return errors.New("is relative, so a run from another directory would deliver everything again; use the full path")
}

func checkTempName(name string) error {
	if regexp.MustCompile(`(?i)^\*.*\.(csv|tsv|txt|jsonl?|ndjson|parquet|avro|gz|zst)$`).MatchString(name) {
		return errors.New("looks like a finished file, which a receiver would collect too early; use a name such as *.part")
	}
	return matching(`^[\w.~-]{0,8}\*[\w.~-]{0,10}$`, "must be a * with a short prefix or suffix and no directory, such as *.part")(name)
}

func readSettings(url string, given map[string]any) (settings, error) {
	s := defaults()
	optionErr := options.Read(scheme, knownOptions(), given, &s)
	if s.HostKey != "" && s.KnownHosts != "" {
		optionErr = errors.Join(optionErr, options.Errorf(scheme, "known_hosts", "is not read if host_key is set; remove one of them"))
	}
	if s.upload == uploadDirect && s.metadataTo == "" {
		optionErr = errors.Join(optionErr, options.Errorf(scheme, "upload", "direct requires metadata_to, where files wait for the commit; set it to a durable directory"))
	}
	if s.upload == uploadDirect && given["temp_name"] != nil {
		optionErr = errors.Join(optionErr, options.Errorf(scheme, "temp_name", "is not used by a direct upload; remove it"))
	}
	var err error
	s.at, err = parseAddress(url)
	s.User, s.Host = s.at.user, s.at.host
	return s, errors.Join(err, optionErr)
}

func (c connector) expand(url string, given map[string]any, _ int64) (stage.Place, error) {
	s, err := readSettings(url, given)
	if err != nil {
		return stage.Place{}, err
	}
	at := stage.Place{To: s.at.String(), Reach: maps.Clone(given)}
	for _, name := range []string{"key_file", "known_hosts", "metadata_to"} { // a run may be resumed from another directory
		if file, _ := given[name].(string); file != "" && !sshlogin.IsVariable(file) && !location.IsURL(location.Local(file)) {
			if at.Reach[name], err = filepath.Abs(location.Local(file)); err != nil {
				return stage.Place{}, err
			}
		}
	}
	if s.metadataTo != "" {
		if _, _, err := c.recordsPlace(at); err != nil {
			return stage.Place{}, options.Errorf(scheme, "metadata_to", "is unusable: %w", err)
		}
	}
	return at, nil
}
