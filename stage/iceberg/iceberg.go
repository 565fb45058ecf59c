//go:build !slim

package iceberg

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/clientpool"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

const backendName = "iceberg"

// Backend returns the backend for Iceberg catalogs. Tables can be stored in any of the file
// backends among backends.
func Backend(backends []stage.Backend, random io.Reader) stage.Backend {
	c := connector{random: stage.Locked(random), catalogs: &clientpool.Pool[catalog.Catalog]{}, sets: &clientpool.Pool[*shared]{}}
	keys := []string{"partition_by", "max_folders", "max_file_bytes"}
	for _, b := range backends {
		if b.Store == nil {
			continue
		}
		c.files = append(c.files, b)
		if b.Expand != nil {
			keys = append(keys, b.Name)
		}
	}

	return stage.Backend{
		Name:         backendName,
		Scheme:       "iceberg+https",
		Aliases:      []string{"iceberg+http", "iceberg+sqlite"},
		NoSets:       "a table's commit is already atomic",
		Keeps:        "use mode: replace for a table",
		Options:      options.Known(knownOptions(), defaults()),
		SinkKeys:     keys,
		TypedColumns: true,
		Namespaces:   stage.NamespaceRequired,
		Maintains:    true,
		Expand:       c.expand,
		Open:         c.open,
		Tables:       c,
		TableSets:    c,
		ParseURL:     parseURL,
		Diagnose:     c.diagnose,
		Capabilities: c.capabilities,
	}
}

func (c connector) capabilities(at stage.Place) stage.Capabilities {
	scope, _ := at.Shape["replace_where"].(string)
	can := stage.Capabilities{Replaces: at.Shape["mode"] == modeReplace, Scope: scope, Modes: []string{modeAppend, modeReplace, modeUpsert}}
	if at.Shape["mode"] == modeUpsert {
		can.PrimaryKey, _ = decode.Strings(at.Shape["primary_key"])
		can.Ordered = true
		can.WholeRows = true
		can.Mirrors = at.Shape["changes"] == true
		can.SingleUnit = can.Mirrors
	}

	s, _, _ := c.settingsOf(at) // Expand reports an error
	can.Condition = s.commitCondition()
	return can
}

type connector struct {
	files    []stage.Backend
	random   io.Reader
	catalogs *clientpool.Pool[catalog.Catalog]
	sets     *clientpool.Pool[*shared]
}

type sink struct {
	*client
	noteStore
	gate   stage.Gate
	to     string
	opened table.Metadata // the table when the sink was opened; files are staged for this version
	member bool           // the table belongs to a table set

	layouts   layoutCache
	index     fileIndex
	fresh     sync.Map // a freshState for each file that it has staged and not yet tried to publish
	bases     sync.Map // the base notes that putBase has created, by run
	committed sync.Map // names of the artifacts that are known to have a receipt
	collected sync.Map // names of the receipt properties that Collect has removed

	artifactCount atomic.Int64 // how many it has prepared
}

func (c connector) open(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
	if at.Tables != "" {
		r, err := c.openRoot(ctx, at, create)
		if err != nil {
			return nil, err
		}
		return r, nil
	}

	client, err := c.connect(ctx, at, create)
	if err != nil {
		return nil, err
	}
	s := &sink{client: client, to: at.To, member: at.Under != ""}
	t, err := s.load(ctx)
	mayCreate := create && s.create && at.Schema != nil
	if errors.Is(err, fs.ErrNotExist) && mayCreate {
		var schema *columnar.Schema
		schema, err = at.Schema(ctx)
		if err == nil && !s.member {
			err = s.checkNoSimilarTable(ctx)
		}
		if err == nil {
			t, err = s.createTable(ctx, schema.Columns)
		}
	}

	properties := iceberg.Properties{}
	if err == nil {
		s.opened = t.Metadata()
		err = s.openNotes(ctx, t, at.Run, create)
	}
	if err == nil && create && s.member {
		properties, err = c.rootProperty(ctx, at, s)
	}
	if err == nil && create {
		err = s.recordDirectories(ctx, t, properties)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}

	if s.mode == modeUpsert {
		return upsertSink{sink: s, tempDir: at.Spool, keySlots: maxKeySlots, openedAt: time.Now()}, nil
	}
	return s, nil
}

// Identity changes if the table or its metadata_to directory is recreated.
func (s *sink) Identity() string {
	return fmt.Sprintf("%s:%.12x", backendName, sha256.Sum256([]byte(s.opened.TableUUID().String()+s.notes.Identity())))
}

func (s *sink) Close() error { return errors.Join(s.gate.Close(), s.close()) }

// reload returns the current version of the table that was opened.
func (s *sink) reload(ctx context.Context) (*table.Table, error) {
	t, err := s.load(ctx)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && t.Metadata().TableUUID() != s.opened.TableUUID():
		return nil, fmt.Errorf("table %s was dropped or renamed: %w", s.table, stage.ErrElsewhere)
	case err == nil && t.Properties().Get(notesProperty, s.dir) != s.dir:
		return nil, fmt.Errorf("property %s of table %s is no longer %s: %w", notesProperty, s.table, s.dir, stage.ErrElsewhere)
	}
	return t, err
}

// Probe tests every directory that a commit writes to, and records what a replace will replace.
func (s *sink) Probe(ctx context.Context, run runstate.Token) error {
	leave, err := s.gate.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()

	locations := []string{s.dir, dataDir(s.opened), metadataDir(s.opened)}
	bucket := bucketOf(metadataDir(s.opened))
	oneBucket := bucketOf(s.dir) == bucket && bucketOf(dataDir(s.opened)) == bucket
	if s.member && oneBucket {
		// One probe tests the server. The run writes to the other directories before it decides to commit.
		locations = []string{metadataDir(s.opened)}
	}
	for _, location := range locations {
		if err := s.probe(ctx, run, location); err != nil {
			return err
		}
	}

	if s.mode == modeReplace {
		return s.recordBase(ctx, run)
	}
	return nil
}

// Limits combines the lifetime of staged files with that of the commit records.
func (s *sink) Limits(ctx context.Context) (stage.Limits, error) {
	var all [2]stage.Limits
	for i, location := range []string{s.workDir(dataDir(s.opened)), s.dir} {
		var err error
		all[i], err = s.limits(ctx, location)
		if err != nil {
			return stage.Limits{}, err
		}
	}
	return s.withOrphanAge(features.JoinLimits(all[0], all[1])), nil
}

// withOrphanAge shortens the lifetime of staged files to the age at which orphan cleanup deletes them.
func (s settings) withOrphanAge(l stage.Limits) stage.Limits {
	age, by := s.orphanAge, "the orphan_age option"
	if age == 0 && s.amazonTables() {
		age, by = amazonOrphanAge, "Amazon's default removal of unreferenced files; set orphan_age if yours differs"
	}
	if age > 0 && (l.Hold == 0 || age < l.Hold) {
		l.Hold, l.HoldBy = age, by
	}
	return l
}

func dataDir(m table.Metadata) string     { return subdirectory(m, "data") }
func metadataDir(m table.Metadata) string { return subdirectory(m, "metadata") }

func subdirectory(m table.Metadata, name string) string {
	return strings.TrimRight(m.Properties().Get("write."+name+".path", strings.TrimRight(m.Location(), "/")+"/"+name), "/")
}
