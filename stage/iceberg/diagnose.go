//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// diagnose implements stage.Backend.Diagnose.
func (c connector) diagnose(ctx context.Context, at stage.Place, schema *columnar.Schema) (d stage.Diagnosis) {
	client, err := c.newClient(at)
	defer client.close()
	if err == nil {
		err = client.dial(ctx, false)
		if client.commitCondition() != "" {
			d.Warn("concurrent commits", "a table bucket outside Amazon, such as SeaweedFS's, may accept two commits at once and keep only one", "give each table one writer")
		}
	}

	if at.Tables != "" {
		if d.Try("catalog", ignore(err, fs.ErrNotExist), "check the catalog's URL and credentials") {
			(&root{client: client}).diagnose(ctx, &d, c.random)
		}
		return d
	}

	var t *table.Table
	if err == nil {
		t, err = client.load(ctx)
	}
	if !d.Try("catalog", ignore(err, fs.ErrNotExist), "check the catalog's URL and credentials") {
		return d
	}

	var m table.Metadata
	switch {
	case err == nil:
		m = t.Metadata()
		client.diagnoseTable(ctx, &d, m, schema)
	case !client.create:
		d.Report("table", message.Failf("missing_table", "%s", err.Error()).
			WithFix("create the table, or set %s", advice.Key("create_table")))
	case schema != nil:
		m, err = client.planTable(schema.Columns)
		d.Try("new table", err, "correct the columns or the options")
	}

	if m != nil && m.Location() == "" {
		d.Warn("storage", "not tested, because the catalog has yet to choose the table's location", "run doctor again after the first run")
	} else if m != nil && t == nil && client.vended {
		d.Warn("storage", "not tested, because the catalog sends credentials only for an existing table", "run doctor again after the first run")
	} else if m != nil {
		client.diagnoseStorage(ctx, &d, m, c.random)
	}

	d.Limits = client.withOrphanAge(d.Limits)
	return d
}

func (c *client) diagnoseTable(ctx context.Context, d *stage.Diagnosis, m table.Metadata, schema *columnar.Schema) {
	d.Pass("table", fmt.Sprintf("format version %d at %s", m.Version(), m.Location()))
	if schema != nil {
		err := c.checkColumns(m, schema.Columns)
		d.Try("columns and partitions", errors.Join(err, c.checkSpec(m), c.checkScope(m)), "change the job or the table")
	}

	// A commit without updates tests the privilege and changes nothing. It is not safe where it could
	// take the place of a concurrent commit.
	if !c.sqlite() && c.commitCondition() == "" {
		d.Try("commit privilege", c.setProperties(ctx, m, nil), "allow this user to write the table's data and properties")
	}
}

func (c *client) diagnoseStorage(ctx context.Context, d *stage.Diagnosis, m table.Metadata, random io.Reader) {
	notes, err := c.notesDir(m)
	if err == nil && m.Properties()[notesProperty] == notes {
		_, err = c.storage.directory(ctx, notes, false)
	}
	if !d.Try("commit records", err, "check the storage's credentials, iceberg.metadata_to and the table's location; restore the directory if it is missing") {
		return
	}

	check := func(name, location string) stage.Limits { return c.rehearse(ctx, d, name, location, random) }
	d.Limits = check("data", dataDir(m))
	check("table metadata", metadataDir(m))
	recordLimits := check(recordsCheck, notes)
	d.Limits = features.JoinLimits(d.Limits, recordLimits)
}

func (r *root) diagnose(ctx context.Context, d *stage.Diagnosis, random io.Reader) {
	dir, err := r.rootDir(ctx, false)
	if errors.Is(err, fs.ErrNotExist) && r.create {
		d.Warn("storage", "not tested, because the catalog has yet to choose the namespace's location", "run doctor again after the first run")
	} else if d.Try("commit records", err, "correct iceberg.metadata_to or the namespace") {
		recordLimits := r.rehearse(ctx, d, recordsCheck, dir, random)
		d.Limits = features.JoinLimits(d.Limits, recordLimits)
	}
}

// recordsCheck names the checks of the directory for commit records.
const recordsCheck = "metadata_to"

// rehearse tests a directory, and adds the results to d under a name.
func (c *client) rehearse(ctx context.Context, d *stage.Diagnosis, name, location string, random io.Reader) stage.Limits {
	backend, at, err := c.storage.resolve(location)
	if err != nil {
		d.Fail(name, err.Error(), "choose another location")
		return stage.Limits{}
	}

	if c.storage.isBare(location) {
		d.Warn(name, "not tested, because a table bucket takes no test file", "try a small export")
		return stage.Limits{}
	}

	if c.storage.grantFor(location) != nil { // a rehearsal needs the job's own credentials
		run, err := runstate.NewToken(time.Now(), random)
		if err == nil {
			err = c.probe(ctx, run, location)
		}
		d.Try(name+": vended credentials", err, "let the catalog's credentials read, write and list the table's location and, on GCS and Azure, delete there")
		return stage.Limits{}
	}

	at.DataOnly = name != recordsCheck
	at.Under = c.storage.under
	files := c.storage.shared.rehearsals.Files(ctx, backend, at, random)
	for _, result := range files.Checks {
		result.Name = name + ": " + result.Name
		d.Checks = append(d.Checks, result)
	}
	return files.Limits
}
