//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/message"
)

// A renamed table keeps its directory. If a new table shared it, an orphan cleanup of either would
// delete the other's files.

// unusedLocation returns location for the new table m, with a unique suffix if another table has been
// there. With an error, it returns location unchanged.
func (c *client) unusedLocation(ctx context.Context, location string, m table.Metadata) (string, error) {
	others, err := c.metadataFiles(ctx, location+"/metadata")
	if len(others) == 0 {
		return location, err
	}
	return withSuffix(location, m), nil
}

func withSuffix(location string, m table.Metadata) string {
	return fmt.Sprintf("%s-%.8s", location, m.TableUUID())
}

// overlaps reports whether a catalog has refused a new table in another's directory, as Polaris does.
func overlaps(err error) bool {
	return errors.Is(err, rest.ErrForbidden) && strings.Contains(err.Error(), "conflicts with existing table")
}

// warnIfShared announces that a table which was just created has another's directory.
func (c *client) warnIfShared(ctx context.Context, t *table.Table) {
	names, _ := c.metadataFiles(ctx, metadataDir(t.Metadata())) // only a warning depends on them
	own := []string{path.Base(t.MetadataLocation())}
	for previous := range t.Metadata().PreviousFiles() {
		own = append(own, path.Base(previous.MetadataFile))
	}
	if slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(own, path.Base(name)) }) {
		c.announcements = append(c.announcements, message.Warnf(message.OfDestination, "the new table %s is in %s, which has the metadata of another table. If that one still exists, "+
			"an orphan cleanup of either deletes the other's files; drop it without purging, or create this one in another location", c.table, t.Location()))
	}
}

// Announcements implements stage.Announcer.
func (s *sink) Announcements() []message.Message { return s.announcements }

var globCharacter = regexp.MustCompile(`[*?[\\]`)

// metadataFiles lists the table metadata files in a directory, which need not exist.
func (c *client) metadataFiles(ctx context.Context, location string) ([]string, error) {
	store, dir, err := c.storage.store(ctx, strings.TrimRight(location, "/"))
	if err != nil {
		return nil, ignore(err, fs.ErrNotExist)
	}
	names, err := store.List(ctx, globCharacter.ReplaceAllString(dir, `\$0`)+"/*.metadata.json")
	return names, ignore(err, fs.ErrNotExist)
}
