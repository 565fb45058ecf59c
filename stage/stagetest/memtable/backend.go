package memtable

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"net/url"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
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

type settings struct {
	upsert.Settings
	notNull []string // columns of a new table
}

var modes = []string{"append", "replace", "upsert"}

func allOptions() []options.Option[settings] {
	common := func(s *settings) *upsert.Settings { return &s.Settings }
	notNull := options.Texts(func(s *settings) *[]string { return &s.notNull }, nil)
	return append(upsert.SQLOptions(common, modes...), upsert.BatchOption(common), options.Option[settings]{Name: notNullOption, Read: notNull})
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
		Capabilities: capabilities,
		Tables:       c,
		TableSets:    tableSets{},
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

// loadsJointly reports whether a place is a root, or a member that its root loads.
func loadsJointly(at stage.Place) bool {
	return at.Tables != "" || at.Under != "" && at.Shape["mode"] != "upsert"
}

func capabilities(at stage.Place) stage.Capabilities {
	c := upsert.SQLCapabilities(at, modes...)
	if loadsJointly(at) {
		c.SingleUnit = true
		c.Sifts = false
	}
	if c.Guarantee == stage.AtLeastOnce { // every append is one transaction
		c.Guarantee = ""
	}
	return c
}

func (c *client) storeAt(at stage.Place) (*store, error) {
	s := &store{client: c, settings: defaults()}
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
	cfg := upsert.Config{Settings: s.Settings, Place: at, Backend: backendName, Prefix: "db:memtable:", Atomic: true,
		Random: c.Random, Now: c.Now, Watch: claimWatch}
	core, err := upsert.Open(ctx, cfg, s, create)
	switch {
	case err != nil:
		return nil, err
	case at.Tables != "":
		return &root{NotePruner: s, Member: core, client: c}, nil
	case s.Changes:
		return mirrorSink{upsert.NewMirror(core, s), status{s, absent}}, nil
	case loadsJointly(at):
		return jointSink{core, status{s, absent}}, nil
	}
	return sink{core, status{s, absent}}, nil
}

// tableSets implements stage.TableSets.
type tableSets struct{}

func (tableSets) Root(_ stage.Place, template string) (stage.Place, error) {
	if !strings.Contains(template, "{table}") {
		return stage.Place{}, fmt.Errorf("the table name %q must contain {table}", template)
	}
	// No table has this To, because the braces in theirs are escaped.
	return stage.Place{URL: URL, To: URL + "?table=" + template, Tables: template, Reach: map[string]any{}, Shape: map[string]any{}}, nil
}

func (sets tableSets) Member(at stage.Place, template string, source stage.SourceTable) (stage.Place, error) {
	root, err := sets.Root(at, template)
	if err != nil {
		return stage.Place{}, err
	}
	name := strings.NewReplacer("{schema}", source.Schema, "{table}", source.Name).Replace(template)
	at.To = URL + "?table=" + url.QueryEscape(name)
	at.Under = root.To
	if at.Shape["mode"] == "upsert" {
		at.Shape = withDefault(at.Shape, "primary_key", source.PrimaryKey)
		if at.Shape["primary_key"] == nil && at.Shape["changes"] == nil {
			return stage.Place{}, fmt.Errorf("table %s cannot be upserted, because the source table has no primary key", name)
		}
	}
	return sets.Constrain(at, source)
}

// Constrain gives a new table the source's primary key and NOT NULL columns, unless it is appended to.
func (tableSets) Constrain(at stage.Place, source stage.SourceTable) (stage.Place, error) {
	if at.Reach["create_table"] == nil || at.Shape["mode"] == "append" {
		return at, nil
	}
	at.Reach = withDefault(at.Reach, notNullOption, source.NotNull)
	if at.Shape["mode"] == "replace" {
		at.Reach = withDefault(at.Reach, "new_primary_key", source.PrimaryKey)
	}
	return at, nil
}

// withDefault returns a copy of some options in which one has a value, unless that is empty.
func withDefault(given map[string]any, name string, values []string) map[string]any {
	all := maps.Collect(maps.All(given))
	if all[name] != nil || len(values) == 0 {
		return all
	}
	var list []any
	for _, value := range values {
		list = append(list, value)
	}
	all[name] = list
	return all
}
