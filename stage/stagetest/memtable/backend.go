package memtable

import (
	"context"
	"crypto/rand"
	"io"
	"net/url"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	backendName   = "memtable"
	notNullOption = "new_not_null"
	// claimWatch is how long a claim's holder may be silent. It is real time, so it is short.
	claimWatch = 40 * time.Millisecond
)

// Client configures the connections of one process. The zero value is usable.
type Client struct {
	Random    io.Reader        // for the IDs of destinations; nil selects crypto/rand
	Now       func() time.Time // nil selects time.Now
	Intercept Interceptor      // may be nil
}

// client implements stage.Tables and features.Redefiner.
type client struct {
	Client
	db *Database
}

// call sends a request outside a transaction. As with the SQL connectors, it first waits for the
// requests of the other tables.
func (c *client) call(ctx context.Context, call Call, send func() error) error {
	if err := batch.Once(ctx, c, func(context.Context) error { return nil }); err != nil {
		return err
	}
	return c.callAlone(ctx, call, send)
}

// callAlone sends a request at once, unless its context has ended.
func (c *client) callAlone(ctx context.Context, call Call, send func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if c.Intercept == nil {
		return send()
	}
	return c.Intercept(call, send)
}

// read returns the committed state.
func (c *client) read(ctx context.Context, name, table string) (s *state, _ error) {
	err := c.call(ctx, Call{Name: name, Table: table}, func() error {
		s = c.db.committed()
		return nil
	})
	return s, err
}

type settings struct{ upsert.Settings }

var modes = []string{"append", "replace", "upsert"}

func allOptions() []options.Option[settings] {
	common := func(s *settings) *upsert.Settings { return &s.Settings }
	return append(upsert.SQLOptions(common, modes...), upsert.BatchOption(common), upsert.NotNullOption(notNullOption, common))
}

func defaults() settings {
	return settings{Settings: upsert.Settings{Mode: "append", BatchRows: 1000}}
}

// Backend returns the backend for URL. It supports the modes append, replace and upsert, mirrors, and
// many tables. Names have no schema.
func (db *Database) Backend(cfg Client) stage.Backend {
	if cfg.Random == nil {
		cfg.Random = rand.Reader
	}
	c := &client{Client: cfg, db: db}
	return stage.Backend{
		Name: backendName, Scheme: backendName,
		NoSets:       "a table has no directories",
		Keeps:        "use mode: replace for a table",
		Expand:       expand,
		Capabilities: sqlsink.Capabilities,
		Tables:       c,
		TableSets:    newTableSets(),
		Open:         c.open,
	}
}

func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	s := defaults()
	if err := options.Read(backendName, allOptions(), given, &s); err != nil {
		return stage.Place{}, err
	}
	if s.VersionColumn != "" || s.ReplaceWhere != "" {
		return stage.Place{}, advice.Errorf("memtable supports neither %s nor %s", advice.Key("version_column"), advice.Key("replace_where"))
	}
	return upsert.Place(to, URL, &s.Settings, allOptions(), given)
}

func (c *client) storeAt(at stage.Place) (*store, error) {
	s := &store{client: c, settings: defaults(), at: at}
	_, s.name = upsert.CutTable(at.To)
	s.settings.Table = s.name
	return s, stage.Refuse(options.Read(backendName, allOptions(), options.Join(at.Reach, at.Shape), &s.settings))
}

func (c *client) open(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
	s, err := c.storeAt(at)
	if err != nil {
		return nil, err
	}
	now, err := c.read(ctx, "connect", s.name)
	if err != nil {
		return nil, err
	}
	absent := at.Tables == "" && now.tables[s.name] == nil
	hadRuns := now.records[record{s.name, stage.IDNote}] != nil
	if create && absent && !hadRuns && !s.CreateTable {
		return nil, missing(s.name)
	}
	s.AtomicAppend = s.Mode == "append"
	cfg := upsert.Config{Place: at, Backend: backendName, Prefix: "db:memtable:", Random: c.Random, Now: c.Now, Watch: claimWatch}
	s.absent = absent
	opened, err := sqlsink.Open(ctx, cfg, s, create)
	if table, ok := opened.(sqlsink.Table); ok && s.Changes {
		return mirrorSink{upsert.NewMirror(table.Sink, s), table.Status, s}, nil
	}
	return opened, err
}

func newTableSets() sqlsink.TableSets {
	split := func(_ stage.Place, template string) ([]string, error) { return []string{template}, nil }
	name := func(at stage.Place, parts []string, _ bool) (stage.Place, error) {
		at.To = URL + "?table=" + url.QueryEscape(parts[0])
		return at, nil
	}
	return sqlsink.TableSets{NotNullOption: notNullOption, RootOptions: []string{}, Split: split, Name: name}
}
