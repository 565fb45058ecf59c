// Package sqlite writes to the tables of a SQLite database. Packages upsert and sqlsink have the rules; this
// package supplies the SQL, the types and the connections.
//
// A database has one writer at a time. A run therefore keeps no transaction open while it reads its source,
// or while it records its commit decision, which is a write to the same file. A table set is loaded twice
// instead: before the decision in a transaction that is rolled back, and again after it.
package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	backendName   = "sqlite"
	prefix        = "sqlite://"
	notNullOption = "new_not_null"
)

// settings are the decoded options of a destination.
type settings struct {
	upsert.Settings
	lockTimeout time.Duration
}

func common(s *settings) *upsert.Settings { return &s.Settings }

var (
	defaults   = settings{Settings: upsert.Settings{Mode: "append", BatchRows: 65536, AtomicAppend: true}, lockTimeout: 30 * time.Second}
	ownOptions = []options.Option[settings]{
		{Name: "lock_timeout", Help: "maximum time to wait for another connection's lock on the database",
			Read: options.Duration(func(s *settings) *time.Duration { return &s.lockTimeout })},
		upsert.BatchOption(common),
	}
	allOptions = append(upsert.SQLOptions(common, sqlsink.Modes()...), ownOptions...)

	// placeOptions adds the option that only sqlsink.TableSets sets, never a job.
	placeOptions = append(slices.Clip(allOptions), upsert.NotNullOption(notNullOption, common))
)

// Backend returns the backend for sqlite:// URLs.
func Backend(random io.Reader) stage.Backend {
	random = stage.Locked(random)
	shared := &databases{open: map[string]*database{}}

	return stage.Backend{
		Name: backendName, Scheme: backendName,
		NoSets:       "a table has no directories",
		Keeps:        "use mode: replace for a table",
		Options:      options.Known(ownOptions, defaults),
		Expand:       expand,
		Tables:       tables{shared},
		TableSets:    newTableSets(),
		ParseURL:     upsert.URLParser(parseURL),
		Diagnose:     shared.diagnose,
		Capabilities: capabilities,
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			return shared.openSink(ctx, at, create, random)
		},
	}
}

func capabilities(at stage.Place) stage.Capabilities {
	c := sqlsink.Capabilities(at)
	c.Mirrors = false
	return c
}

// expand validates a destination's URL and options. The place that it returns has an absolute path.
func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	s := defaults
	if err := options.Read(backendName, allOptions, given, &s); err != nil {
		return stage.Place{}, err
	}
	if s.Changes {
		return stage.Place{}, errors.New("SQLite cannot receive captured changes; export the tables with --mode replace, or with --cursor and --mode upsert")
	}

	location, inURL := upsert.CutTable(to)
	server, err := parseURL(location)
	if err != nil {
		return stage.Place{}, err
	}

	at, err := upsert.Place(to, prefix+server.Address, &s.Settings, allOptions, given)
	at.URL = at.To
	return at, cmp.Or(err, checkName(cmp.Or(s.Table, inURL)))
}

// parseURL describes a database, whose address is its absolute path.
func parseURL(location string) (stage.Server, error) {
	path, err := filepath.Abs(strings.TrimPrefix(location, prefix))
	if err != nil || location == prefix || location == prefix+":memory:" || strings.Contains(location, "?") {
		return stage.Server{}, errors.New("invalid SQLite URL; use sqlite:///absolute/path.db or sqlite://relative/path.db, without parameters")
	}
	return stage.Server{Address: path, Resources: []string{"file:" + path}}, nil
}

// checkName refuses the names of SQLite's and clinkctl's own tables.
func checkName(table string) error {
	if name := fold(bareName(table)); name == metadataTable || strings.HasPrefix(name, "sqlite_") || strings.ContainsRune(name, 0) {
		return fmt.Errorf("the table name %q is reserved or invalid; choose another", table)
	}
	return nil
}

// bareName removes the only schema that a database has. Any other dot is part of the name, which may be quoted.
func bareName(table string) string {
	name := strings.TrimPrefix(table, "main.")
	if len(name) > 2 && name[0] == '"' && name[len(name)-1] == '"' {
		return strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
	}
	return name
}

func quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// fold returns the form in which SQLite compares names, which ignores the case of ASCII letters.
func fold(name string) string {
	folded := []byte(name)
	for i, b := range folded {
		if 'A' <= b && b <= 'Z' {
			folded[i] = b - 'A' + 'a'
		}
	}
	return string(folded)
}

func (shared *databases) openSink(ctx context.Context, at stage.Place, create bool, random io.Reader) (stage.Sink, error) {
	s, err := shared.connect(at)
	if err != nil {
		return nil, err
	}
	if create {
		if err := s.setUp(ctx); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}

	opened, err := sqlsink.Open(ctx, upsert.Config{Place: at, Backend: backendName, Prefix: "db:sqlite:", Random: random}, s, create)
	if set, ok := opened.(*sqlsink.Root); ok {
		return root{set}, nil
	}
	return opened, err
}

// root loads a table set without holding the write lock across the commit decision.
type root struct{ *sqlsink.Root }

// LoadAll only tries the load.
func (r root) LoadAll(ctx context.Context, loads []features.TableLoad) error {
	defer r.Rollback()
	return r.Root.LoadAll(withJointLoad(ctx), loads)
}

// CommitAll loads the tables and commits.
func (r root) CommitAll(ctx context.Context, loads []features.TableLoad) error {
	return r.Root.CommitAll(withJointLoad(ctx), loads)
}

func newTableSets() sqlsink.TableSets {
	split := func(_ stage.Place, template string) ([]string, error) { return []string{bareName(template)}, nil }
	return sqlsink.TableSets{NotNullOption: notNullOption, RootOptions: []string{"lock_timeout"}, Split: split, Name: placeOf}
}

// placeOf returns the place of another table in the same database.
func placeOf(at stage.Place, parts []string, isTemplate bool) (stage.Place, error) {
	name := parts[0]
	if !isTemplate && bareName(name) != name { // its quotes or its prefix are part of it
		name = quote(name)
	}

	location, _ := upsert.CutTable(at.To)
	at.To = location + "?table=" + url.QueryEscape(name)
	at.URL = at.To
	return at, checkName(parts[0])
}

// diagnose implements stage.Backend.Diagnose.
func (shared *databases) diagnose(ctx context.Context, at stage.Place, schema *columnar.Schema) (d stage.Diagnosis) {
	s, err := shared.connect(at)
	if !d.Try("settings", err, "correct the job") {
		return d
	}
	defer s.Close()

	if !d.Try("database", s.db.checkWritable(), "allow writing to the file and its directory") || s.role == sqlsink.SetRoot {
		return d
	}

	found, err := s.describe(ctx)
	if err == nil && found.columns == nil && !s.CreateTable {
		err = s.missing()
	}
	if !d.Try("table", err, "check the file and the table's name") || found.columns == nil || schema == nil || len(schema.Columns) == 0 {
		return d
	}

	source, err := s.Source(schema)
	if err == nil {
		_, err = s.Layout(ctx, source, false)
	}
	d.Try("columns and key", err, "correct the table or the job")
	return d
}
