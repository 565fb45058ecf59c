//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/apache/iceberg-go/catalog/rest"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/vended"
)

// grant is what a catalog sends with a table for access to its storage. The library does not expose it.
type grant struct {
	Config      map[string]string        `json:"config"`
	Credentials []rest.StorageCredential `json:"storage-credentials"`

	received time.Time
}

type grantKey struct{}

// readGrant decodes a reply into the grant of a context, if there is one.
func readGrant(ctx context.Context, body []byte) {
	if g, _ := ctx.Value(grantKey{}).(*grant); g != nil {
		g.received = time.Now()
		_ = json.Unmarshal(body, g) // the library reports an invalid reply
	}
}

// propertiesAt returns the storage properties of a directory: those of the longest prefix, over the table's.
func (g *grant) propertiesAt(location string) map[string]string {
	var best rest.StorageCredential
	dir := s3Location.ReplaceAllString(location, "s3://") + "/"
	for _, c := range g.Credentials {
		matches := strings.HasPrefix(dir, s3Location.ReplaceAllString(c.Prefix, "s3://"))
		if matches && len(c.Prefix) >= len(best.Prefix) {
			best = c
		}
	}

	properties := map[string]string{}
	maps.Copy(properties, g.Config)
	if best.Config["s3.access-key-id"] != "" {
		delete(properties, "s3.session-token") // it belongs to another key
	}
	maps.Copy(properties, best.Config)
	return properties
}

// credentialsAt returns the credentials of a directory, and when to renew them: halfway to their expiry.
func (g *grant) credentialsAt(location string) (c vended.Credentials, renew time.Time) {
	p := g.propertiesAt(location)
	var expiry string
	switch _, host, azure := strings.Cut(bucketOf(location), "@"); {
	case azure:
		account, _, _ := strings.Cut(host, ".")
		for _, suffix := range []string{"", "." + account, "." + host} { // the most specific one takes precedence
			if p["adls.sas-token"+suffix] != "" {
				c.Token = p["adls.sas-token"+suffix]
				expiry = cmp.Or(p["adls.sas-token-expires-at-ms"+suffix], expiry)
			}
		}
	case strings.HasPrefix(location, "gs:"):
		c.Token = p["gcs.oauth2.token"]
		expiry = p["gcs.oauth2.token-expires-at"]
	case s3Location.MatchString(location):
		c = vended.Credentials{KeyID: p["s3.access-key-id"], Secret: p["s3.secret-access-key"], Token: p["s3.session-token"]}
		expiry = p["s3.session-token-expires-at-ms"]
	}

	lifetime := 15 * time.Minute // the shortest that AWS issues
	if ms, err := strconv.ParseInt(cmp.Or(expiry, p["expiration-time"]), 10, 64); err == nil {
		lifetime = time.UnixMilli(ms).Sub(g.received)
	}
	return c, g.received.Add(max(lifetime/2, time.Second))
}

// optionsAt returns the options of a file backend that say where the credentials are valid.
func (g *grant) optionsAt(location string) map[string]any {
	p := g.propertiesAt(location)
	all := map[string]string{}
	if s3Location.MatchString(location) {
		all = map[string]string{"endpoint": p["s3.endpoint"], "region": cmp.Or(p["s3.region"], p["client.region"]), "path_style": p["s3.path-style-access"]}
	} else if strings.HasPrefix(location, "gs:") {
		all["endpoint"] = p["gcs.service.host"]
	}

	options := map[string]any{}
	for name, value := range all {
		if value != "" {
			options[name] = value
		}
	}
	return options
}

// vending holds the latest grant of a table. Its zero value has none.
type vending struct {
	mu      sync.Mutex
	current *grant
	stale   bool

	renewing sync.Mutex
	renew    func(context.Context) error // loads the table
}

func (v *vending) set(g *grant) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.current = g
	v.stale = false
}

func (v *vending) get() (_ *grant, stale bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current, v.stale
}

// grantFor returns the grant for a remote directory of the table's own files, and nil for any other.
func (s *storage) grantFor(location string) *grant {
	g, _ := s.vending.get()
	if bucketOf(location) != "" && s.inTable(location) {
		return g
	}
	return nil
}

// provider implements vended.Provider for one directory.
type provider struct {
	*vending
	location string
}

func (p provider) Credentials(ctx context.Context) (vended.Credentials, error) {
	p.renewing.Lock()
	defer p.renewing.Unlock()

	g, stale := p.get()
	if _, at := g.credentialsAt(p.location); stale || time.Now().After(at) {
		if err := p.renew(ctx); err != nil { // not wrapped: a missing table must not look like a missing file
			return vended.Credentials{}, fmt.Errorf("renew the catalog's storage credentials: %v", err)
		}
		g, _ = p.get()
	}

	c, _ := g.credentialsAt(p.location)
	if c == (vended.Credentials{}) {
		return c, stage.Refuse(advice.Errorf("the catalog has sent no key or token for %s; enable credential vending there, or remove %s",
			p.location, advice.ConnectorKey("iceberg", "vended_credentials")))
	}
	return c, nil
}

func (p provider) Invalidate() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stale = true
}
