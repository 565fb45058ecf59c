//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// notesProperty records the directory of the table's commit records, so that all writers use the same one.
const notesProperty = "clinkctl.metadata-to"

// notesDir returns the directory of a table's commit records. It is named after the table's UUID, so a
// property that was copied from another table is ignored.
func (c *client) notesDir(m table.Metadata) (string, error) {
	location := strings.TrimRight(m.Location(), "/")
	suffix := "/" + m.TableUUID().String()
	recorded, isRecorded := strings.CutSuffix(m.Properties()[notesProperty], suffix)

	// base is the parent directory that the job asks for, and recorded is the one that the table names.
	parent, _ := split(location)
	base := cmp.Or(strings.TrimRight(c.metadataTo, "/"), parent+"/_clinkctl")
	switch {
	case !isRecorded && c.metadataTo == "" && strings.HasSuffix(parent, ":/"):
		return "", stage.Refuse(advice.Errorf("table %s fills its bucket; set %s to a directory elsewhere",
			c.table, advice.ConnectorKey("iceberg", "metadata_to")))
	case !isRecorded && c.tableBucket() && bucketOf(base) != "" && bucketOf(base) == bucketOf(location):
		return "", stage.Refuse(advice.Errorf("%s is in a table bucket, which takes only Iceberg's own files; set %s to a directory in an ordinary bucket",
			base, advice.ConnectorKey("iceberg", "metadata_to")))
	case !isRecorded:
		recorded = base
	case c.metadataTo == "", c.storage.under != "": // a table set may include tables that other jobs have loaded
		base = recorded
	}

	// Every directory must be on supported storage. The first three are compared below, in the resolved
	// form, because one directory can be spelled in several ways.
	var resolved []string
	for _, dir := range []string{base, recorded, location, dataDir(m), metadataDir(m)} {
		_, at, err := c.storage.resolve(dir)
		if err != nil {
			return "", err
		}
		resolved = append(resolved, at.To+"/")
	}

	// The library would percent-encode the names of metadata files, but readers do not decode them.
	if u, err := url.Parse(metadataDir(m)); err != nil || strings.Contains(u.String(), "%") {
		return "", stage.Refuse(advice.Errorf("location %s has spaces or special characters, which are not supported; for a new table, set %s to a plain ASCII path",
			location, advice.ConnectorKey("iceberg", "location")))
	}

	if resolved[0] != resolved[1] {
		return "", stage.Refuse(advice.Errorf("table %s already keeps its commit records in %s; set %s to that or, without vended credentials, remove it",
			c.table, recorded, advice.ConnectorKey("iceberg", "metadata_to")))
	}
	if strings.HasPrefix(resolved[0], resolved[2]) {
		return "", stage.Refuse(advice.Errorf("%s is inside table %s, where orphan cleanup would delete the commit records; set %s to a directory outside it",
			base, c.table, advice.ConnectorKey("iceberg", "metadata_to")))
	}
	return recorded + suffix, nil
}

// openNotes opens the directory of the table's commit records. It never creates one that the table
// already names, because that would silently forget the earlier commits.
func (s *sink) openNotes(ctx context.Context, t *table.Table, run runstate.Token, create bool) (err error) {
	s.dir, err = s.notesDir(t.Metadata())
	if err != nil {
		return err
	}
	s.storage.notesDir = s.dir

	recorded := t.Properties()[notesProperty] == s.dir
	s.notes, err = s.storage.directory(ctx, s.dir, create && !recorded)
	if recorded && errors.Is(err, fs.ErrNotExist) {
		return stage.Refuse(fmt.Errorf("the commit records of table %s are missing from %s; restore them, or remove the table property %s to forget every key", s.table, s.dir, notesProperty))
	}
	if !create && errors.Is(err, fs.ErrNotExist) { // if a run has written to a table of this name, that was another one
		return cause.MissingTable.Mark(err)
	}
	if err != nil && !recorded && s.metadataTo == "" && !errors.Is(err, fs.ErrNotExist) {
		return advice.Errorf("%w; the commit records go beside the table, so if the credentials cover only the table itself, set %s",
			err, advice.ConnectorKey("iceberg", "metadata_to"))
	}

	if err != nil || recorded || !create || run == "" {
		return err
	}
	return s.probe(ctx, run, s.dir) // once the table names the directory, the job cannot choose another
}

// recordDirectories sets the properties that t lacks in one commit: notesProperty, and those of its root.
func (s *sink) recordDirectories(ctx context.Context, t *table.Table, ofRoot iceberg.Properties) error {
	changes := iceberg.Properties{}
	maps.Copy(changes, ofRoot)
	if t.Properties()[notesProperty] != s.dir {
		changes[notesProperty] = s.dir
	}
	if len(changes) == 0 {
		return nil
	}

	if err := s.setProperties(ctx, s.opened, changes); err != nil {
		return err
	}
	_, err := s.reload(ctx) // another job may have named another directory
	return err
}

// noteStore is the directory of a table's or a table set's notes.
type noteStore struct {
	notes stage.Directory
	dir   string // its location
}

func (s *noteStore) PutNote(ctx context.Context, name string, data []byte) error {
	return s.notes.PutNote(ctx, name, data)
}

func (s *noteStore) Note(ctx context.Context, name string) ([]byte, error) {
	return s.notes.Note(ctx, name)
}

func (s *noteStore) Manifests(ctx context.Context) ([]string, error) { return s.notes.Manifests(ctx) }

func (s *noteStore) Marks(ctx context.Context) ([]string, error) { return s.notes.Marks(ctx) }

func (s *noteStore) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	if lister, ok := s.notes.(stage.MarkLister); ok {
		return lister.MarksWithPrefix(ctx, prefix)
	}
	names, err := s.Marks(ctx)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), err
}

func (s *noteStore) readJSON(ctx context.Context, name string, into any) error {
	data, err := s.Note(ctx, name)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("read %s in %s: %w", name, s.dir, err)
	}
	return nil
}
