// Package cassandra upserts into a Cassandra table, through package upsert. Every row has a write
// timestamp that is fixed by its run and position, so a late replay cannot overwrite newer data.
// Metadata records change by lightweight transactions.
//
// Those records are in clinkctl_metadata. A run fixes a base timestamp above both its clock and the
// previous run's writes, and writes row N with USING TIMESTAMP base+N, in unlogged batches of one
// partition each.
package cassandra

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const backendName = "cassandra"

type settings struct {
	upsert.Settings
	encoder
	concurrency      int
	partitionColumns int
}

func common(s *settings) *upsert.Settings { return &s.Settings }

var (
	dialect    = dbconn.Dialect{Scheme: backendName, Port: "9042", PasswordEnv: "CASSANDRA_PASSWORD", Params: []string{"datacenter", "direct"}}
	defaults   = settings{Settings: upsert.Settings{BatchRows: 8192}, concurrency: 128, partitionColumns: 1}
	ownOptions = []options.Option[settings]{
		{Name: "concurrency", Help: "maximum number of requests in flight",
			Read: options.Whole(func(s *settings) *int { return &s.concurrency }, 1, 1024)},
		{Name: "partition_columns", Help: "number of leading key columns that form the partition key of a new table",
			Read: options.Whole(func(s *settings) *int { return &s.partitionColumns }, 1, 64)},
		{Name: "truncate_timestamps", Shape: true, Help: "truncate timestamps to milliseconds instead of rejecting finer ones",
			Read: options.Truth(func(s *settings) *bool { return &s.truncate })},
		upsert.BatchOption(common),
	}
	allOptions = append(upsert.Options(common, "upsert"), ownOptions...)
)

// Backend returns the backend for cassandra:// URLs.
func Backend(random io.Reader) stage.Backend {
	random = stage.Locked(random)
	return stage.Backend{
		Name: backendName, Scheme: backendName,
		NoSets:       "a table has no directories",
		Keeps:        "use mode: upsert with delete_missing for a table",
		NoAlter:      "clinkctl does not alter Cassandra tables",
		Options:      options.Known(ownOptions, defaults),
		Expand:       expand,
		Columns:      sourceColumns,
		Tables:       tables{},
		ParseURL:     upsert.URLParser(dialect.Server),
		Diagnose:     diagnose,
		Capabilities: capabilities,
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			return open(ctx, at, create, random)
		},
	}
}

func capabilities(at stage.Place) stage.Capabilities {
	c := upsert.Capabilities(at, "upsert")
	c.Guarantee = stage.EffectivelyOnce // also in the errors about a job that lacks the mode
	c.Identifiers = c.PrimaryKey
	return c
}

var tableName = regexp.MustCompile(`^(\w+|"\w+")\.(\w+|"\w+")$`)

// splitName parses TABLE or KEYSPACE.TABLE. As in CQL, unquoted names are folded to lower case.
func splitName(defaultKeyspace, name string) (keyspace, table string, err error) {
	if !strings.Contains(name, ".") {
		if defaultKeyspace == "" {
			return "", "", errors.New("the URL has no keyspace; use cassandra://HOST/KEYSPACE")
		}
		name = defaultKeyspace + "." + name
	}
	m := tableName.FindStringSubmatch(name)
	if m == nil {
		return "", "", fmt.Errorf("invalid table name %q; write TABLE or KEYSPACE.TABLE with letters, digits and underscores", name)
	}
	for i, part := range m {
		if m[i] = strings.Trim(part, `"`); m[i] == part {
			m[i] = strings.ToLower(part)
		}
	}
	if m[2] == metadataTable {
		return "", "", fmt.Errorf("the table name %s is reserved; choose another", name)
	}
	return m[1], m[2], nil
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

func parseURL(to string) (e dbconn.Endpoint, direct bool, err error) {
	connection, _ := upsert.CutTable(to)
	if e, err = dialect.Parse(connection); err != nil {
		return e, false, err
	}
	if direct, err = strconv.ParseBool(cmp.Or(e.Params.Get("direct"), "false")); err != nil || direct && len(e.Hosts) > 1 {
		return e, false, errors.New("the parameter direct must be true or false, and needs a URL with one host")
	}
	return e, direct, nil
}

func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	s := defaults
	e, _, err := parseURL(to)
	if given["mode"] == nil {
		err = errors.Join(err, advice.Errorf("cassandra:// only upserts; use %s with %s", advice.Flags("--mode upsert"), advice.Flags("--primary-key")))
	}
	if err = errors.Join(err, options.Read(backendName, allOptions, given, &s)); err != nil {
		return stage.Place{}, err
	}
	at, err := upsert.Place(to, e.Redacted, &s.Settings, allOptions, given)
	if err == nil {
		_, _, err = splitName(e.Database, s.Table)
	}
	if s.partitionColumns > max(1, len(s.PrimaryKey)) {
		err = errors.Join(err, options.Errorf(backendName, "partition_columns", "exceeds the number of key columns"))
	}
	return at, err
}

type sink struct {
	*upsert.Sink
	store   *store
	dropped bool
}

func open(ctx context.Context, at stage.Place, create bool, random io.Reader) (stage.Sink, error) {
	s, err := connect(ctx, at)
	if err != nil {
		return nil, err
	}
	columns, err := s.columns(ctx, s.bareName)
	if err == nil && create {
		if err = s.setUp(ctx, columns != nil); err == nil {
			err = s.chooseScale(ctx, columns)
		}
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	core, err := upsert.Open(ctx, upsert.Config{Settings: s.Settings, Place: at, Backend: backendName, Prefix: "~cassandra:", Random: random}, s, create)
	if err != nil {
		return nil, err
	}
	return sink{core, s, columns == nil}, nil
}

func (s sink) Limits(ctx context.Context) (stage.Limits, error) { return s.store.limits(ctx) }

func (s sink) Warnings() []message.Message {
	if s.store.unsynced {
		return []message.Message{message.Warnf(message.OfDestination, notDurable)}
	}
	return nil
}
