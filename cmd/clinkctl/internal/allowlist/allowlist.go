// Package allowlist limits the servers and secrets that a job may name. Whoever submits a job chooses
// both, so without a limit a worker would send any of its files or variables to any server.
package allowlist

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// List is a set of entries, each of which must match exactly.
type List map[string]bool

var validEntry = regexp.MustCompile(`^((env|file|profile|account|command):\S+|(sftp|ssh)://[^/:?]+@[^/@?]+/?|[a-z][a-z0-9+]*://([^/@?]*/?|\?(host|port|socket|service)=.*))$`)

// Parse reads entries that are separated by commas or white space. Its error quotes none, since a
// URL may hold a password.
func Parse(text string) (List, error) {
	list := List{}
	for i, entry := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		if !validEntry.MatchString(entry) {
			return nil, fmt.Errorf("entry %d is invalid; use SCHEME://HOST[:PORT] without a user or path, sftp://USER@HOST[:PORT], ssh://USER@HOST[:PORT], env:NAME, command:NAME, file:/path, profile:NAME or account:NAME", i+1)
		}
		if location.IsURL(entry) && !strings.Contains(entry, "?") {
			entry = location.Server(entry)
		}
		list[entry] = true
	}
	return list, nil
}

// check returns a stage.ErrRefused error unless all entries are listed.
func (l List) check(entries []string) error {
	missing := slices.DeleteFunc(entries, func(entry string) bool { return l[entry] })
	if len(missing) == 0 {
		return nil
	}
	for i, entry := range missing {
		missing[i] = secret.Display(entry)
	}
	slices.Sort(missing)
	return refuse(strings.Join(slices.Compact(missing), ","))
}

func refuse(entries string) error {
	return stage.Refuse(cause.Unequipped(fmt.Errorf("this worker does not allow %s; correct the job, or extend the worker's --allow", entries)))
}

// CheckEnv returns a stage.ErrRefused error unless an environment variable is listed.
func (l List) CheckEnv(name string) error {
	if l["env:"+name] {
		return nil
	}
	return refuse("env:" + name)
}

// CheckSecrets returns a stage.ErrRefused error if the list limits servers and lacks an env:NAME or file:/path.
func (l List) CheckSecrets(references []string) error {
	if !l.LimitsServers() {
		return nil
	}
	return l.check(references)
}

// CheckCommand returns a stage.ErrRefused error unless the variable of a password command is listed.
func (l List) CheckCommand(variable string) error {
	if l["command:"+variable] {
		return nil
	}
	return refuse("command:" + strings.TrimPrefix(secret.Display("env:"+variable), "env:"))
}

// LimitsServers reports whether the list has more than commands. Otherwise any server is allowed.
func (l List) LimitsServers() bool {
	for entry := range l {
		if !strings.HasPrefix(entry, "command:") {
			return true
		}
	}
	return false
}

// locationEntry returns the entry for a URL or a local path.
func locationEntry(text string) string {
	if location.IsURL(text) {
		return location.Server(text)
	}
	return "file:" + strings.TrimPrefix(text, "file:")
}

// urlEntries returns the entries that a database, broker or catalog needs. If at.URL is the value of
// the worker's variable, the worker has chosen the server, so only the variable must be listed.
func urlEntries(at stage.Place, getenv func(string) string, parse func(string) (stage.Server, error)) ([]string, error) {
	if parse == nil {
		return nil, stage.Refuse(errors.New("this worker does not allow local sources"))
	}
	given, err := parse(at.Connection())
	if err != nil {
		return nil, stage.Refuse(err)
	}
	stored, err := parse(at.To)
	// A backend may connect to either URL, but it reads only the files of the given one.
	entries := slices.DeleteFunc(stored.Resources, func(entry string) bool {
		isBastion := strings.HasPrefix(entry, "ssh://") // at.To omits the bastion's user, so no entry could match
		return isBastion || strings.HasPrefix(entry, "file:") || slices.Contains(given.Resources, entry)
	})
	if at.URLEnv != "" {
		entries = append(entries, "env:"+at.URLEnv)
	}
	if at.URLEnv == "" || at.URL == "" || strings.TrimSpace(at.URL) != strings.TrimSpace(getenv(at.URLEnv)) {
		entries = append(entries, given.Resources...)
	}
	return entries, stage.Refuse(err)
}

// optionEntries returns the entries that a backend's options need. Options under the name of another
// backend are that one's.
func optionEntries(b stage.Backend, options map[string]any, backends []stage.Backend) (entries []string) {
	for _, key := range b.Options {
		for _, value := range texts(options[key.Path]) {
			if entry := optionEntry(b, key, value); entry != "" {
				entries = append(entries, entry)
			}
		}
	}
	for _, other := range backends {
		if nested, ok := options[other.Name].(map[string]any); ok {
			entries = append(entries, optionEntries(other, nested, backends)...)
		}
	}
	return entries
}

func optionEntry(b stage.Backend, key setting.Key, value string) string {
	if slices.Contains(key.Takes, setting.Pairs) {
		_, value, _ = strings.Cut(value, "=")
	}
	switch key.Resource {
	case "":
		return ""
	case setting.Secret:
		if slices.Contains(key.Takes, setting.Pairs) && !strings.HasPrefix(value, "env:") && !strings.HasPrefix(value, "file:") {
			return "" // a header's own text
		}
		return value
	case setting.File:
		if strings.HasPrefix(value, "env:") { // as in sftp.key_file
			return value
		}
	case setting.Host:
		return b.Scheme + "://" + value
	case setting.URL:
		if !strings.Contains(value, ":/") && !strings.HasPrefix(value, "/") {
			return "" // a name or a table property
		}
		return locationEntry(value)
	}
	return string(key.Resource) + ":" + value
}

// texts returns the elements of a list, or else the value, as strings.
func texts(value any) (all []string) {
	switch value := value.(type) {
	case nil:
	case []string:
		return value
	case []any:
		for _, element := range value {
			all = append(all, texts(element)...)
		}
	default:
		all = []string{fmt.Sprint(value)}
	}
	return all
}
