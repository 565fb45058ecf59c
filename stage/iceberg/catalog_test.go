//go:build !slim

package iceberg

import (
	"context"
	"strconv"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"
)

// contended is a catalog in which another writer overtakes the next commits.
type contended struct {
	catalog.Catalog
	table.Requirement
	name      table.Identifier
	conflicts int
	rival     func() iceberg.Properties
}

func (c *contended) CommitTable(ctx context.Context, name table.Identifier, requirements []table.Requirement, updates []table.Update) (table.Metadata, string, error) {
	c.name, c.Requirement = name, requirements[0]
	return c.Catalog.CommitTable(ctx, name, []table.Requirement{c}, updates)
}

// Validate runs after the catalog has read the table and before it swaps the metadata file.
func (c *contended) Validate(m table.Metadata) error {
	if c.conflicts > 0 {
		c.conflicts--
		if _, _, err := c.Catalog.CommitTable(context.Background(), c.name, nil, []table.Update{table.NewSetPropertiesUpdate(c.rival())}); err != nil {
			return err
		}
	}
	return c.Requirement.Validate(m)
}

func TestFirstRunsRaceForTheNotesProperty(t *testing.T) {
	for name, same := range map[string]bool{"other commits": false, "the same property": true} {
		t.Run(name, func(t *testing.T) {
			tt := newTestTable(t)
			s, _ := tt.begin(modeAppend)
			tt.check(s.setProperties(t.Context(), s.opened, iceberg.Properties{notesProperty: ""}))
			unrecorded, _ := tt.load(s)
			c := &contended{Catalog: s.catalog, conflicts: 5}
			c.rival = func() iceberg.Properties {
				changes := iceberg.Properties{"rival": strconv.Itoa(c.conflicts)}
				if same {
					changes[notesProperty] = s.dir
				}
				return changes
			}
			s.catalog = c
			tt.check(s.recordDirectories(t.Context(), unrecorded, nil))
			if after, _ := tt.load(s); after.Properties()[notesProperty] != s.dir || after.Properties()["rival"] == "" {
				t.Errorf("the properties are %v, want those of both writers", after.Properties())
			}
			if same && c.conflicts != 4 {
				t.Errorf("%d commits were sent, want only the first", 5-c.conflicts)
			}
		})
	}
}

func TestOnlyChangedMetadataIsParsed(t *testing.T) {
	tt := newTestTable(t)
	s, _ := tt.begin(modeAppend)
	first, _ := tt.load(s)
	if again, _ := tt.load(s); again.Metadata() != first.Metadata() {
		t.Error("the same metadata was parsed again")
	}
	other, _ := tt.begin(modeAppend)
	tt.check(other.setProperties(t.Context(), other.opened, iceberg.Properties{"rival": "1"}))
	if after, _ := tt.load(s); after.Properties()["rival"] != "1" {
		t.Error("another writer's commit is not visible")
	}
}
