//go:build !slim

package iceberg

import (
	"context"
	"maps"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// writable presents a table's metadata so that the library writes manifests as the Java implementation
// would. The catalog gets only a transaction's changes, so none of this is stored.
type writable struct {
	table.Metadata
	merge bool // small manifests may be merged
}

func (w writable) Properties() iceberg.Properties {
	p := iceberg.Properties{table.ManifestMergeEnabledKey: "true"} // the library's default is false
	maps.Copy(p, w.Metadata.Properties())
	if !w.merge {
		p[table.ManifestMergeEnabledKey] = "false"
	}
	return p
}

func (w writable) PartitionSpec() iceberg.PartitionSpec { return avroSpec(w.Metadata.PartitionSpec()) }

func (w writable) PartitionSpecs() (specs []iceberg.PartitionSpec) {
	for _, spec := range w.Metadata.PartitionSpecs() {
		specs = append(specs, avroSpec(spec))
	}
	return specs
}

// avroSpec escapes the names that a manifest's Avro record cannot have. Readers go by field IDs.
func avroSpec(spec iceberg.PartitionSpec) iceberg.PartitionSpec {
	var fields []iceberg.PartitionField
	for _, f := range spec.Fields() {
		f.Name = notAvroName.ReplaceAllStringFunc(f.Name, escapeRune)
		fields = append(fields, f)
	}
	return iceberg.NewPartitionSpecID(spec.ID(), fields...)
}

// transaction begins a change of t that leaves it with the schema of m. With merge, an append merges
// manifests if that is safe.
func (c *client) transaction(ctx context.Context, t *table.Table, m table.Metadata, merge bool) (*table.Transaction, error) {
	merge = merge && !slices.ContainsFunc(m.PartitionSpecs(), func(spec iceberg.PartitionSpec) bool {
		_, err := partitionFields(m, spec, nil)
		return err != nil
	})
	if s := t.CurrentSnapshot(); merge && s != nil && m.Version() >= 3 {
		manifests, err := s.Manifests(fileIO{ctx, c.storage})
		if err != nil {
			return nil, err
		}
		// Files from before an upgrade would inherit the row IDs that the new ones are given.
		merge = !slices.ContainsFunc(manifests, func(m iceberg.ManifestFile) bool {
			return m.ManifestContent() == iceberg.ManifestContentData && m.FirstRowID() == nil
		})
	}

	requests := schemaSwitch{client: c, from: t.Metadata(), to: m.CurrentSchema().ID}
	tx := c.tableOf(writable{m, merge}, t.MetadataLocation(), requests).NewTransaction()
	// Without the assertion, the library would retry on a newer snapshot, which may have the same files.
	return tx, tx.AssertRefSnapshotID(table.MainBranch)
}
