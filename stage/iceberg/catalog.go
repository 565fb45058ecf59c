//go:build !slim

package iceberg

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/catalog/rest"
	sqlcatalog "github.com/apache/iceberg-go/catalog/sql"
	icebergio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
	_ "modernc.org/sqlite" // the database/sql driver

	"github.com/clinkctl/clinkctl/internal/connector/clientpool"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// client is a connection to one table's catalog and storage. The table need not exist.
type client struct {
	settings
	catalog       catalog.Catalog
	storage       *storage
	disconnect    func() error
	leaveSet      func() error
	catalogs      *clientpool.Pool[catalog.Catalog]
	loaded        atomic.Pointer[loadedTable]
	announcements []message.Message // warnings about the table that the client has created
}

// missing is an fs.ErrNotExist with its own message.
type missing struct{ error }

func (missing) Is(target error) bool { return target == fs.ErrNotExist || target == stage.ErrRefused }

// newClient does no I/O.
func (c connector) newClient(at stage.Place) (*client, error) {
	s, given, err := c.settingsOf(at)
	files := newStorage(c.files, given)
	files.passive = at.Passive
	files.under = clientpool.Root(at)

	newSet := func() (*shared, func() error, error) { return newShared(), nil, nil }
	set, release, _ := c.sets.Get(stage.Place{Under: files.under}, "", newSet) // it cannot fail
	files.shared = set
	files.owner = set.files.owners.Add(1)

	files.tableBucket = s.tableBucket()
	client := &client{settings: s, storage: files, catalogs: c.catalogs, leaveSet: release, disconnect: func() error { return nil }}
	files.vending.renew = func(ctx context.Context) error {
		_, err := client.load(ctx)
		return err
	}
	return client, stage.Refuse(err)
}

func (c connector) connect(ctx context.Context, at stage.Place, create bool) (*client, error) {
	client, err := c.newClient(at)
	if err == nil {
		err = client.dial(ctx, create)
	}
	if err != nil {
		return nil, errors.Join(err, client.close())
	}
	return client, nil
}

// dial connects to the catalog. The tables of a set share the connection, whatever their other options.
func (c *client) dial(ctx context.Context, create bool) error {
	options := fmt.Sprintf("%q", []string{c.catalogURL.String(), c.warehouse, c.catalogName, c.token, c.credential, c.oauthURL,
		c.scope, c.sigv4, c.region, c.caFile, c.timeout.String(), fmt.Sprint(c.headers, c.vended)})
	connection, release, err := c.catalogs.Get(stage.Place{Under: c.storage.under}, options, func() (_ catalog.Catalog, _ func() error, err error) {
		if c.sqlite() {
			err = c.openSQLite(create && c.create)
		} else {
			err = c.openREST(ctx)
			if c.storage.under != "" {
				return c.catalog, nil, err // it is kept, with its token, between tables; idle connections time out
			}
		}
		return c.catalog, c.disconnect, err
	})
	if err == nil {
		c.catalog = connection
		c.disconnect = release
	}
	return err
}

func (c *client) openREST(ctx context.Context) error {
	opts, err := c.restOptions()
	if err != nil {
		return stage.Refuse(err)
	}
	err = c.request(ctx, "connect to the catalog", func(ctx context.Context) (err error) {
		c.catalog, err = rest.NewCatalog(ctx, backendName, c.catalogURL.String(), opts...)
		return err
	})
	if errors.Is(err, rest.ErrRESTError) && strings.HasSuffix(c.catalogURL.Path, "/v1") {
		return fmt.Errorf("%w; leave the final /v1 out of the URL", err)
	}
	return err
}

func (c *client) close() error { return errors.Join(c.storage.close(), c.disconnect(), c.leaveSet()) }

func (c *client) openSQLite(create bool) error {
	file := c.catalogURL.Path
	if create {
		if _, err := vfs.MkdirAll(vfs.OS(), filepath.Dir(file)); err != nil {
			return stage.Refuse(err)
		}
	} else if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return missing{advice.Errorf("catalog %s does not exist; check the path, or use %s", file, advice.Flags("--create-table"))}
	}

	// EXTRA also syncs the deletion of the rollback journal, which is SQLite's commit point.
	dsn := url.URL{Scheme: "file", Path: file,
		RawQuery: fmt.Sprintf("_txlock=immediate&_pragma=busy_timeout(%d)&_pragma=synchronous(EXTRA)", c.timeout.Milliseconds())}
	db, err := sql.Open("sqlite", dsn.String())
	if err != nil {
		return err
	}
	c.disconnect = db.Close

	var tables int
	err = db.QueryRow("SELECT count(*) FROM sqlite_master WHERE name IN ('iceberg_tables', 'iceberg_namespace_properties')").Scan(&tables)
	if err == nil && tables < 2 && !create {
		return missing{advice.Errorf("%s holds no Iceberg catalog; check the path, or use %s", file, advice.Flags("--create-table"))}
	}

	if err == nil {
		c.catalog, err = sqlcatalog.NewCatalog(c.catalogName, db, sqlcatalog.SQLite, iceberg.Properties{"init_catalog_tables": strconv.FormatBool(tables < 2)})
	}
	if err != nil {
		return fmt.Errorf("open catalog %s: %w", file, err)
	}
	return nil
}

// request runs an idempotent catalog call, and briefly retries transient failures.
func (c *client) request(ctx context.Context, what string, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(c.storage.attach(ctx), c.timeout)
	defer cancel()
	policy := retry.Policy{Backoff: retry.Exponential(100*time.Millisecond, 2*time.Second), Attempts: 5, Retryable: transient}
	return explain(what, policy.Do(ctx, func() error { return call(ctx) }))
}

// load returns the table's current version, or fs.ErrNotExist.
func (c *client) load(ctx context.Context) (t *table.Table, err error) {
	g := &grant{}
	if c.vended {
		ctx = context.WithValue(ctx, grantKey{}, g)
	}

	err = c.request(ctx, "load table "+c.table, func(ctx context.Context) (err error) {
		t, err = c.loadCached(ctx)
		return err
	})
	switch {
	case errors.Is(err, catalog.ErrNoSuchTable) || errors.Is(err, catalog.ErrNoSuchNamespace):
		return nil, cause.MissingTable.Mark(missing{advice.Errorf("table %s does not exist; check its name, or use %s", c.table, advice.Flags("--create-table"))})
	case errors.Is(err, fs.ErrNotExist): // must not look like a missing table
		return nil, fmt.Errorf("%v; restore the table's metadata file, or drop the table from the catalog and repeat the command", err)
	case err != nil:
		return nil, err
	}

	m := t.Metadata()
	c.storage.tableDirs.Store(&[]string{strings.TrimRight(m.Location(), "/"), dataDir(m), metadataDir(m)})
	if c.vended {
		c.storage.vending.set(g)
	}
	return c.tableOf(m, t.MetadataLocation(), c), nil
}

// tableOf returns a table that uses this client's storage.
func (c *client) tableOf(m table.Metadata, metadataFile string, requests table.CatalogIO) *table.Table {
	open := func(ctx context.Context) (icebergio.IO, error) { return tableIO{fileIO{ctx, c.storage}, m}, nil }
	return table.New(c.identifier(), m, metadataFile, open, requests)
}

// LoadTable implements table.CatalogIO.
func (c *client) LoadTable(ctx context.Context, _ table.Identifier) (*table.Table, error) {
	return c.load(ctx)
}

// CommitTable implements table.CatalogIO. It sends one request.
func (c *client) CommitTable(ctx context.Context, name table.Identifier, requirements []table.Requirement, updates []table.Update) (table.Metadata, string, error) {
	ctx, cancel := context.WithTimeout(c.storage.attach(ctx), c.timeout)
	defer cancel()
	return c.catalog.CommitTable(ctx, name, requirements, updates)
}

// commitUpdates is CommitTable for updates of m. As a transaction would, it deletes the metadata files
// that they push out of the table's log.
func (c *client) commitUpdates(ctx context.Context, m table.Metadata, requirements []table.Requirement, updates ...table.Update) (table.Metadata, error) {
	after, _, err := c.CommitTable(ctx, c.identifier(), requirements, updates)
	if err != nil || after == nil || !after.Properties().GetBool(table.MetadataDeleteAfterCommitEnabledKey, false) {
		return after, err
	}

	logged := map[string]bool{}
	for previous := range after.PreviousFiles() {
		logged[previous.MetadataFile] = true
	}
	for previous := range m.PreviousFiles() {
		if !logged[previous.MetadataFile] && below(m.Location(), previous.MetadataFile) != "" {
			_ = fileIO{ctx, c.storage}.Remove(previous.MetadataFile) // if this fails, the next expiry deletes the file
		}
	}
	return after, nil
}

// conflictPolicy repeats a commit that returns errConflict. Its jitter separates writers that started
// together.
func conflictPolicy() retry.Policy {
	return retry.Policy{Backoff: retry.Exponential(20*time.Millisecond, 2*time.Second), Random: rand.Float64, Attempts: 20,
		Retryable: func(err error) bool { return errors.Is(err, errConflict) }}
}

// setProperties changes the properties of a table. An empty value removes one. After a conflict it
// tries again, unless the other writer has made the same changes.
func (c *client) setProperties(ctx context.Context, m table.Metadata, changes iceberg.Properties) error {
	updates := []table.Update{}
	var removed []string
	for name, value := range changes {
		if value == "" {
			removed = append(removed, name)
		} else {
			updates = append(updates, table.NewSetPropertiesUpdate(iceberg.Properties{name: value}))
		}
	}
	if removed != nil {
		updates = append(updates, table.NewRemovePropertiesUpdate(removed))
	}

	return conflictPolicy().Do(ctx, func() error {
		failed := c.request(ctx, "update the properties of table "+c.table, func(ctx context.Context) error {
			_, err := c.commitUpdates(ctx, m, []table.Requirement{table.AssertTableUUID(m.TableUUID())}, updates...)
			return err
		})
		if !errors.Is(failed, table.ErrCommitFailed) {
			return failed
		}

		t, err := c.load(ctx)
		if err != nil || t.Metadata().TableUUID() != m.TableUUID() {
			return errors.Join(failed, err)
		}
		for name, value := range changes {
			if t.Properties()[name] != value {
				return fmt.Errorf("%w: %w", errConflict, failed)
			}
		}
		return nil
	})
}
