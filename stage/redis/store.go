package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	requestTimeout = time.Minute
	scanCount      = 1000
)

var (
	//go:embed apply.lua
	applySource string
	applyScript = redis.NewScript(applySource)

	// The driver's only logger is global, and repeats on stderr the errors that it returns.
	silenceDriver = sync.OnceFunc(logging.Disable)

	escapeGlob = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace
)

// replied reports whether err is a reply from the server with one of the codes.
func replied(err error, codes ...string) bool {
	reply, ok := errors.AsType[redis.Error](err)
	return ok && slices.ContainsFunc(codes, func(code string) bool { return strings.HasPrefix(reply.Error(), code+" ") })
}

// refuse marks an error that a retry cannot fix.
func refuse(err error) error {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case untrusted:
		return stage.Refuse(fmt.Errorf("%w; check the host name and the ssl-ca parameter", err))
	case replied(err, "NOAUTH", "WRONGPASS"):
		return stage.Refuse(cause.Authentication.Mark(fmt.Errorf("authentication failed (%w); set REDISCLI_AUTH, or use redis://USER:PASSWORD@HOST", err)))
	case replied(err, "NOPERM"):
		return stage.Refuse(cause.Privilege.Mark(err))
	case replied(err, "ERR", "WRONGTYPE", "OOM", "DENIED", "MOVED", "CROSSSLOT") && !replied(err, "ERR max"):
		return stage.Refuse(err)
	}
	return err
}

// store implements upsert.Store. The metadata records are the fields of one hash.
type store struct {
	settings
	client   *redis.Client
	metadata string
	server   map[string]string // from INFO and CONFIG GET, as far as the user may run them
}

func connect(ctx context.Context, at stage.Place) (*store, error) {
	s := &store{settings: defaults, server: map[string]string{}}
	_, s.settings.Table = upsert.CutTable(at.To)
	s.metadata = metadataPrefix + s.settings.Table
	e, database, err := parseURL(cmp.Or(at.URL, at.To))
	secure, tlsErr := e.TLS()
	if err = errors.Join(err, tlsErr, options.Read(backendName, allOptions, options.Join(at.Reach, at.Shape), &s.settings)); err != nil {
		return nil, stage.Refuse(err)
	}
	silenceDriver()
	config := redis.Options{
		Addr: e.Hosts[0], Username: e.User, Password: e.Password, DB: database, TLSConfig: secure,
		AuthEmptyPassword: e.User != "", // or the driver would act as the default user
		Protocol:          2, DisableIdentity: true, DialerRetries: 1,
		ReadTimeout: requestTimeout, WriteTimeout: requestTimeout, ContextTimeoutEnabled: true,
	}
	s.client = redis.NewClient(new(config))
	if hasHashTag(s.settings.Table) {
		err = s.followSlot(ctx, config)
	}
	if err == nil {
		err = s.describeServer(ctx)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		err = fmt.Errorf("%w; check whether the server requires TLS (rediss://) or a client certificate", err)
	}
	if err != nil {
		return nil, errors.Join(refuse(err), s.Close())
	}
	return s, nil
}

// hasHashTag reports whether a cluster keeps all keys that contain the name in one slot.
func hasHashTag(name string) bool {
	_, rest, _ := strings.Cut(name, "{")
	return strings.IndexByte(rest, '}') > 0
}

// followSlot connects to the cluster node that serves the table, if that is another one.
func (s *store) followSlot(ctx context.Context, config redis.Options) error {
	_, err := s.Get(ctx, stage.IDNote)
	address, moved := redis.IsMovedError(err)
	if !moved {
		return err
	}
	if strings.HasPrefix(address, ":") { // the same host
		address = config.Addr[:strings.LastIndexByte(config.Addr, ':')] + address
	}
	config.Addr, err = address, s.client.Close()
	s.client = redis.NewClient(&config)
	return err
}

func (s *store) Close() error { return s.client.Close() }

// describeServer tolerates ACLs and managed services that withhold INFO or CONFIG.
func (s *store) describeServer(ctx context.Context) error {
	info, err := s.client.Info(ctx).Result()
	if err != nil && !replied(err, "NOPERM", "ERR unknown") {
		return err
	}
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		s.server[name] = value
	}
	config, err := s.client.ConfigGet(ctx, "appendfsync").Result()
	maps.Copy(s.server, config)
	if replied(err, "NOPERM", "ERR") {
		return nil
	}
	return err
}

func (s *store) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := s.client.HGet(ctx, s.metadata, name).Result()
	if err == redis.Nil {
		return nil, nil
	}
	return []byte(data), err
}

func (s *store) List(ctx context.Context, prefix string) ([]string, error) {
	names, err := s.client.HKeys(ctx, s.metadata).Result()
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), err
}

func (s *store) Swap(ctx context.Context, swap upsert.Swap) error {
	return s.apply(ctx, []string{s.metadata}, scriptHeader(nil, swap, "", 0, 0))
}

// scriptHeader appends the fixed arguments of apply.lua.
func scriptHeader(args []any, swap upsert.Swap, kind string, ttl time.Duration, deletes int) []any {
	return append(args, swap.Name, swap.Old != nil, swap.Old, swap.New, kind, ttl.Milliseconds(), deletes)
}

// apply runs apply.lua. If the driver repeats it after a lost reply, the result is a conflict.
func (s *store) apply(ctx context.Context, keys []string, args []any) error {
	swapped, err := applyScript.Run(ctx, s.client, keys, args...).Bool()
	if err == nil && !swapped {
		return upsert.ErrConflict
	}
	return err
}
