// Package redis upserts rows as Redis strings or hashes, or appends them to a stream, through package
// upsert. Each batch is one Lua script that also advances the run's receipt.
//
// The hash _clinkctl:TABLE holds the commit records, the receipts and the table's claim.
package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	backendName    = "redis"
	metadataPrefix = "_clinkctl:"
)

type settings struct {
	upsert.Settings
	value string
	ttl   time.Duration
}

func common(s *settings) *upsert.Settings { return &s.Settings }

func (s settings) appends() bool { return s.Mode == "append" }
func (s settings) asJSON() bool  { return s.value == "json" || s.value == "" && !s.appends() }

var (
	dialect    = dbconn.Dialect{Scheme: backendName, Port: "6379", PasswordEnv: "REDISCLI_AUTH"}
	modes      = []string{"append", "upsert"}
	defaults   = settings{Settings: upsert.Settings{Mode: "append", BatchRows: 2048}}
	ownOptions = []options.Option[settings]{
		{Name: "value", Shape: true, Help: "store a row as one JSON object (the default for upserts) or with one field per column (the default for streams)",
			Read: options.Choice(func(s *settings) *string { return &s.value }, "json", "hash")},
		{Name: "ttl", Shape: true, Help: "time after its last upsert at which a key expires",
			Read: options.Duration(func(s *settings) *time.Duration { return &s.ttl })},
		upsert.BatchOption(common),
	}
	allOptions = append(upsert.Options(common, modes...), ownOptions...)
)

// Backend returns the backend for redis:// and rediss:// URLs.
func Backend(random io.Reader) stage.Backend {
	random = stage.Locked(random)
	return stage.Backend{
		Name: backendName, Scheme: backendName, Aliases: []string{"rediss"},
		NoSets:       "Redis has no directories",
		Keeps:        "use mode: upsert with delete_missing for Redis",
		NoCreate:     "Redis creates keys and streams when they are first written",
		Options:      options.Known(ownOptions, defaults),
		Expand:       expand,
		ParseURL:     upsert.URLParser(dialect.Server),
		Diagnose:     diagnose,
		Capabilities: capabilities,
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			return open(ctx, at, create, random)
		},
	}
}

func capabilities(at stage.Place) stage.Capabilities {
	c := upsert.Capabilities(at, modes...)
	c.Identifiers = c.PrimaryKey
	return c
}

func parseURL(to string) (e dbconn.Endpoint, database int, err error) {
	connection, _ := upsert.CutTable(to)
	if e, err = dialect.Parse(connection); err != nil {
		return e, 0, err
	}
	if database, err = strconv.Atoi(cmp.Or(e.Database, "0")); err != nil || database < 0 || len(e.Hosts) > 1 {
		return e, 0, errors.New("a Redis URL has one host and a database number; use redis://HOST:PORT/0")
	}
	return e, database, nil
}

func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	s := defaults
	e, _, err := parseURL(to)
	if err = errors.Join(err, options.Read(backendName, allOptions, given, &s)); err != nil {
		return stage.Place{}, err
	}
	at, err := upsert.Place(to, e.Redacted, &s.Settings, allOptions, given)
	switch {
	case strings.HasPrefix(s.Table+":", metadataPrefix):
		err = fmt.Errorf("the prefix %s is reserved; choose another table", metadataPrefix)
	case strings.HasSuffix(s.Table, ":") && !s.appends():
		err = fmt.Errorf("table %q ends with a colon, which is added anyway; remove it", s.Table)
	}
	if s.ttl != 0 && (s.appends() || s.ttl < time.Millisecond) {
		err = errors.Join(err, options.Errorf(backendName, "ttl", "needs %s and must be at least 1ms", advice.Value("mode", "upsert")))
	}
	return at, err
}

type sink struct {
	*upsert.Sink
	store *store
}

func open(ctx context.Context, at stage.Place, create bool, random io.Reader) (stage.Sink, error) {
	s, err := connect(ctx, at)
	if err != nil {
		return nil, err
	}
	err = s.checkTopology()
	if create {
		err = errors.Join(err, s.checkEviction())
	}
	if err != nil {
		return nil, errors.Join(stage.Refuse(err), s.Close())
	}
	// A script blocks the server, so batches are small.
	cfg := upsert.Config{Settings: s.Settings, Place: at, Backend: backendName, Prefix: "~redis:", Random: random, BatchBytes: 1 << 20}
	core, err := upsert.Open(ctx, cfg, s, create)
	if err != nil {
		return nil, refuse(err)
	}
	return sink{core, s}, nil
}

func (s sink) Condition() string {
	var risks []string
	if risk := s.store.durabilityRisk(); risk != "" {
		risks = append(risks, "a Redis crash ("+risk+")")
	}
	if s.store.evicts() {
		risks = append(risks, "eviction (maxmemory-policy is "+s.store.server[evictionPolicy]+")")
	}
	if risks == nil {
		return ""
	}
	return "barring " + strings.Join(risks, " and ")
}

func (s sink) Warnings() []message.Message {
	if s.store.server[evictionPolicy] == "" {
		return []message.Message{message.Notef(message.OfDestination, unknownPolicy)}
	}
	return nil
}

// CompareTable refuses keys that may have expired.
func (s sink) CompareTable(ctx context.Context, schema *columnar.Schema, ignored []string) (stage.Comparison, error) {
	if s.store.ttl > 0 {
		return nil, fmt.Errorf("keys with a ttl expire, so they %w", stage.ErrUnverifiable)
	}
	return s.Sink.CompareTable(ctx, schema, ignored)
}

// CompareRows does not report keys as lost if they may have expired or been evicted.
func (s sink) CompareRows(ctx context.Context, schema *columnar.Schema, published []string, expected []runstate.Handle) (stage.RowDiff, error) {
	diff, err := s.Sink.CompareRows(ctx, schema, published, expected)
	if err != nil || diff.Missing == 0 || diff.Altered+diff.Extra > 0 || len(published) == 0 {
		return diff, err
	}
	if s.store.evicts() {
		return diff, fmt.Errorf("the server evicts keys, so the absent ones %w", stage.ErrUnverifiable)
	}
	a, err := runstate.ParseName(published[0])
	if err == nil && s.store.ttl > 0 && time.Since(a.Run.Began()) >= s.store.ttl {
		err = fmt.Errorf("the export is older than its ttl, so the absent keys %w", stage.ErrUnverifiable)
	}
	return diff, err
}
