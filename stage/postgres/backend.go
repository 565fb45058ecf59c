package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	backendName   = "postgres"
	advanceOption = "advance_sequences"
)

// Env holds the backend's dependencies.
type Env struct {
	Random    io.Reader     // the source of table IDs
	Heartbeat time.Duration // the interval between a run's signs of life; 0 means one second
}

// backend is the state that a Backend's sinks share.
type backend struct {
	env   Env
	pools pools
}

// settings are the decoded options of a destination.
type settings struct {
	upsert.Settings
	twoPhase        string // whether to use prepared transactions: "auto", "on" or "off"
	timeZone        string // see zoneOption
	nul             string // see nulOption
	acceptsPolicies bool   // see policyOption
	lockTimeout     time.Duration
	advances        bool // the option advance_sequences

	// A job of many tables opens a root, which holds the commit records, and a member for each
	// table. A root's Table is the template for the tables' names.
	root, member bool
}

var defaults = settings{
	Settings:    upsert.Settings{Mode: "append", BatchRows: 20_000},
	twoPhase:    "auto",
	nul:         "fail",
	lockTimeout: 30 * time.Second,
	advances:    true,
}

// ownOptions are the options that this backend adds to those of all SQL destinations.
var ownOptions = []options.Option[settings]{
	{Name: "two_phase", Help: "load through a prepared transaction (PREPARE TRANSACTION); off uses an ordinary transaction and keeps the rows in a spool file for a retry, as auto does if the server has prepared transactions disabled",
		Read: options.Choice(func(s *settings) *string { return &s.twoPhase }, "auto", "on", "off")},
	{Name: "lock_timeout", Help: "maximum time to wait for a lock that another transaction holds",
		Read: options.Duration(func(s *settings) *time.Duration { return &s.lockTimeout })},
	{Name: advanceOption, Help: "after a load, advance the sequences of serial and identity columns past the loaded values, as a job of many tables always does; a mirror of changes ignores it",
		Read: options.Truth(func(s *settings) *bool { return &s.advances })},
	zoneOption,
	nulOption,
	upsert.BatchOption(common),
}

var modes = []string{"append", "replace", "upsert"}

// allOptions are the options that a job may set.
var allOptions = slices.Concat(upsert.SQLOptions(common, modes...), ownOptions, []options.Option[settings]{policyOption})

// storedOptions are the options that a stage.Place may hold. Only sqlsink.TableSets sets
// not_null.
var storedOptions = append(slices.Clip(allOptions), upsert.NotNullOption(notNullOption, common))

// common selects the settings that the options of package upsert are decoded into.
func common(s *settings) *upsert.Settings { return &s.Settings }

// Backend returns the backend for postgres:// URLs.
func Backend(env Env) stage.Backend {
	env.Random = stage.Locked(env.Random)
	env.Heartbeat = cmp.Or(env.Heartbeat, time.Second)
	b := &backend{env: env, pools: pools{byURL: map[string]*pool{}}}

	return stage.Backend{
		Name: backendName, Scheme: "postgres", Aliases: []string{"postgresql"},
		NoSets:  "a table has no directories",
		Keeps:   "use mode: replace for a table",
		Options: options.Known(ownOptions, defaults),
		Expand:  expand,
		Open:    b.open,
		Columns: b.sourceColumns,
		Tables:  tables{b},

		RowSecurity:  true,
		TableSets:    newTableSets(),
		Namespaces:   stage.NamespaceOptional,
		ParseURL:     upsert.URLParser(dbconn.PostgresServer),
		Diagnose:     b.diagnoseMode,
		Capabilities: capabilities,
	}
}

// capabilities describes what a destination with the given options supports, without connecting.
func capabilities(at stage.Place) stage.Capabilities {
	scope, _ := at.Shape["replace_where"].(string)
	c := stage.Capabilities{
		Modes:      modes,
		SingleUnit: true,
		Replaces:   at.Shape["mode"] == "replace",
		Scope:      scope,
		Spools:     at.Reach["two_phase"] != "on",
	}
	if at.Shape["mode"] == "upsert" {
		c = upsert.SQLCapabilities(at, modes...)
	}

	// Sifting leaves out the rows that violate a constraint. Table sets and mirrors cannot do that.
	c.Sifts = at.Tables == "" && at.Under == "" && !c.Mirrors
	return c
}

// identifier matches an SQL name, with or without double quotes.
const identifier = `([\pL_][\pL\pN_$]*|"([^"\x00]|"")+")`

// tableName returns the pattern of TABLE or SCHEMA.TABLE. It is compiled on first use, because its
// Unicode classes would slow down startup.
var tableName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(` + identifier + `\.)?` + identifier + `$`)
})

// expand implements stage.Backend.Expand. It validates a destination's URL and options, and returns
// its place, whose address has no password.
func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	s := defaults
	connection, _ := upsert.CutTable(to)
	redacted, err := dbconn.RedactPostgres(connection)
	if err = errors.Join(err, options.Read(backendName, allOptions, given, &s)); err != nil {
		return stage.Place{}, err
	}

	_, address, _ := strings.Cut(redacted, "://")
	at, err := upsert.Place(to, "postgres://"+address, &s.Settings, allOptions, given)
	if err == nil && !tableName().MatchString(s.Table) {
		return stage.Place{}, fmt.Errorf(`invalid table name %q; write TABLE or SCHEMA.TABLE as in SQL, with double quotes around a name such as "order-items"`, s.Table)
	}
	return at, err
}

// settingsOf decodes the settings that a place holds.
func settingsOf(at stage.Place) (settings, error) {
	s := defaults
	_, s.Table = upsert.CutTable(at.To)
	err := options.Read(backendName, storedOptions, options.Join(at.Reach, at.Shape), &s)

	s.root = at.Tables != ""
	s.member = at.Under != ""
	if s.root || s.member {
		s.twoPhase = "off" // a table set is always staged in spool files
	}
	return s, stage.Refuse(err)
}
