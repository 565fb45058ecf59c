//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A table bucket, as in Amazon S3 Tables or SeaweedFS, is storage that its catalog manages. It takes only
// Iceberg's own files, and cannot be listed. Data files are therefore completed at each checkpoint, and
// key files and intents are kept in metadata_to.

// tableBucket reports whether the catalog's tables are in a table bucket. Glue's endpoint names that as
// the warehouse.
func (s settings) tableBucket() bool {
	return s.sigv4 == "s3tables" || strings.Contains(s.warehouse, ":s3tablescatalog/")
}

// amazonTables reports whether Amazon maintains the tables, and lets nobody else delete their files.
func (s settings) amazonTables() bool {
	return s.tableBucket() && strings.Contains(s.catalogURL.Hostname()+".", ".amazonaws.com.")
}

// amazonOrphanAge is the default age at which Amazon S3 Tables removes unreferenced files.
const amazonOrphanAge = 72 * time.Hour

// isBare reports whether a directory is in a table bucket.
func (s *storage) isBare(location string) bool {
	return s.tableBucket && s3Location.MatchString(location) && s.inTable(location)
}

// bareDirectory is a directory that may not be listed, and takes no test files.
type bareDirectory struct{ stage.Directory }

func (bareDirectory) Probe(context.Context, runstate.Token) error { return nil }

func (bareDirectory) Walk(context.Context, string, func(stage.Entry)) error {
	return fmt.Errorf("list a table bucket: %w", errors.ErrUnsupported)
}

// Found finds nothing, because no file stays staged.
func (bareDirectory) Found(context.Context) ([]stage.Found, error) { return nil, nil }

// Sweep leaves the files of aborted runs to the catalog's orphan cleanup.
func (bareDirectory) Sweep(context.Context, runstate.Token, []runstate.Handle) error { return nil }

// workDir returns the directory for clinkctl's own files that belong in one of the table's.
func (s *sink) workDir(location string) string {
	if s.storage.isBare(location) {
		return s.dir
	}
	return location
}

// commitCondition returns what limits the guarantee, or "". SeaweedFS 4.18 can accept two commits on one
// snapshot and keep only the second, and a catalog does not tell which software it is.
func (s settings) commitCondition() string {
	if s.tableBucket() && !s.amazonTables() {
		return "barring another writer's concurrent commit to the table"
	}
	return ""
}

// bucketName matches the names that a table bucket allows for namespaces and tables.
var bucketName = regexp.MustCompile(`^[a-z0-9][a-z0-9_]*$`)

// checkBucketName fails if a table bucket would refuse the table's name, or those from its template.
func (s settings) checkBucketName() error {
	variables := strings.NewReplacer("{schema}", "x", "{table}", "x")
	for _, part := range s.identifier() {
		if s.tableBucket() && !bucketName.MatchString(variables.Replace(part)) {
			return fmt.Errorf("a table bucket refuses the name %q; use only lower-case letters, digits and _, and start with a letter or digit", part)
		}
	}
	return nil
}

// memberName returns the form that a source's schema or table name takes in an Iceberg table's name.
func (s settings) memberName(name string) string {
	name = escapeName(name)
	if !s.tableBucket() {
		return name
	}
	return strings.TrimLeft(strings.ReplaceAll(strings.ToLower(name), "-", "_"), "_")
}

// suspectTableBucket adds a fix to the error of opening a directory, since a table bucket denies access to
// the directory's ID.
func (s *storage) suspectTableBucket(location string, err error) error {
	switch {
	case !errors.Is(err, fs.ErrPermission) || !s3Location.MatchString(location):
	case s.tableBucket && !s.inTable(location):
		return advice.Errorf("%w; %s must be outside the table bucket", err, advice.ConnectorKey("iceberg", "metadata_to"))
	case !s.tableBucket:
		return advice.Errorf("%w; if this is a table bucket, set %s to s3tables", err, advice.ConnectorKey("iceberg", "sigv4"))
	}
	return err
}
