//go:build !slim

package iceberg

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// When a compaction is due, and how much it does.
const (
	deletedPercent  = 30      // of a data file's rows
	smallFiles      = 10      // of one partition and size class
	deleteFiles     = 5       // of one data file
	smallManifests  = 20      // more than merging would leave
	compactionBytes = 1 << 30 // of data files in one commit
)

// compaction is the plan of one rewrite.
type compaction struct {
	groups  [][]tableFile // each is rewritten together
	merges  []tableFile   // with the delete files to merge
	removed map[fileID]iceberg.DataFile
	bytes   int64 // of groups
	more    bool  // further files are due, beyond the limit of one commit

	manifests []iceberg.ManifestFile // all
	surplus   int                    // manifests that merging saves
}

// fileID tells apart the deletion vectors in one file.
type fileID struct{ path, target string }

func idOf(f iceberg.DataFile) fileID {
	if f.ContentType() != iceberg.EntryContentPosDeletes {
		return fileID{path: f.FilePath()}
	}
	return fileID{f.FilePath(), deleteTarget(f)}
}

func (c *compaction) remove(f iceberg.DataFile)       { c.removed[idOf(f)] = f }
func (c *compaction) removes(f iceberg.DataFile) bool { return c.removed[idOf(f)] != nil }

func (c *compaction) due() bool {
	return len(c.groups)+len(c.merges) > 0 || c.surplus >= smallManifests
}

func (c *compaction) step() features.MaintenanceStep {
	step := features.MaintenanceStep{Kind: "compaction", Files: len(c.removed) + c.surplus}
	data := 0
	for _, f := range c.removed {
		step.Bytes += f.FileSizeBytes()
		if f.ContentType() == iceberg.EntryContentData {
			data++
		}
	}
	step.Name = fmt.Sprintf("%d data, %d delete, %d manifest", data, len(c.removed)-data, c.surplus)
	return step
}

// planCompaction chooses among a snapshot's files, as tableFiles returns them.
func (m *maintainer) planCompaction(t *table.Table, manifests []iceberg.ManifestFile, data []tableFile, deletes []iceberg.ManifestEntry) *compaction {
	c := &compaction{removed: map[fileID]iceberg.DataFile{}, manifests: manifests}

	// Merging leaves one small manifest of each kind.
	kinds := map[manifestKind]bool{}
	for _, manifest := range manifests {
		if mergeable(t, manifest) {
			kinds[manifestKind{manifest.PartitionSpecID(), manifest.ManifestContent()}] = true
			c.surplus++
		}
	}
	c.surplus -= len(kinds)

	// Choose the data files to rewrite. A dry run reports all that are due.
	for _, due := range dueGroups(m.rewritable(t, data, deletes), m.targetBytes(t.Metadata())) {
		var group []tableFile
		for _, f := range due {
			c.more = c.bytes >= compactionBytes && !m.DryRun
			if c.more {
				break
			}
			group = append(group, f)
			c.bytes += f.DataFile().FileSizeBytes()
			c.remove(f.DataFile())
		}
		if len(group) > 0 {
			c.groups = append(c.groups, group)
		}
	}

	// Of the data files that stay, merge the delete files of those that have many.
	needed := map[fileID]bool{}
	for _, f := range data {
		if c.removes(f.DataFile()) {
			continue
		}
		for _, e := range f.deletes {
			needed[idOf(e.DataFile())] = true
		}
		own := f.withOwnDeletes()
		if len(own.deletes) >= deleteFiles && t.Metadata().Version() == 2 {
			c.merges = append(c.merges, own)
			for _, e := range own.deletes {
				c.remove(e.DataFile())
			}
		}
	}

	// Remove the position deletes that no longer apply to any data file.
	for _, e := range deletes {
		if f := e.DataFile(); f.ContentType() == iceberg.EntryContentPosDeletes && !needed[idOf(f)] {
			c.remove(f)
		}
	}
	return c
}

// rewritable returns the data files whose rows can be copied faithfully. An imported file, outside the
// data directory, may lack columns that readers take from its partition.
func (m *maintainer) rewritable(t *table.Table, data []tableFile, deletes []iceberg.ManifestEntry) (files []tableFile) {
	var lastEquality int64
	for _, e := range deletes {
		if e.DataFile().ContentType() == iceberg.EntryContentEqDeletes {
			lastEquality = max(lastEquality, e.SequenceNum())
		}
	}

	listed := map[string]int{}
	for _, f := range data {
		listed[f.DataFile().FilePath()]++
	}

	dir := dataDir(t.Metadata())
	for _, f := range data {
		location := f.DataFile().FilePath()
		mayHaveEqualityDeletes := f.SequenceNum() < lastEquality
		readable := f.DataFile().FileFormat() == iceberg.ParquetFile && below(dir, location) != "" && !mayHaveEqualityDeletes
		justWritten := strings.Contains(location, string(m.ID))
		if readable && !justWritten && listed[location] == 1 {
			files = append(files, f)
		}
	}
	return files
}

// dueGroups returns the files to rewrite, by partition and oldest first. Small files are merged only with
// those of a similar size, so that a row is rewritten once for each eightfold growth of its file.
func dueGroups(files []tableFile, targetBytes int64) (groups [][]tableFile) {
	type class struct {
		partition string
		size      int
	}
	due := map[string][]tableFile{} // by partition
	small := map[class][]tableFile{}
	for _, f := range files {
		var deleted int64
		for _, e := range f.withOwnDeletes().deletes {
			deleted += e.DataFile().Count()
		}

		partition := partitionID(f.DataFile())
		size := f.DataFile().FileSizeBytes()
		if deleted*100 >= f.DataFile().Count()*deletedPercent {
			due[partition] = append(due[partition], f)
		} else if size < targetBytes/4 {
			c := class{partition, bits.Len64(uint64(size)>>14) / 3} // below 64 KiB, 512 KiB, 4 MiB and so on
			small[c] = append(small[c], f)
		}
	}

	for c, similar := range small {
		if len(similar) >= smallFiles {
			due[c.partition] = append(due[c.partition], similar...)
		}
	}

	for _, partition := range slices.Sorted(maps.Keys(due)) {
		slices.SortStableFunc(due[partition], func(a, b tableFile) int { return int(a.SequenceNum() - b.SequenceNum()) })
		groups = append(groups, due[partition])
	}
	return groups
}

// withOwnDeletes leaves out the delete files that may also apply to other data files.
func (f tableFile) withOwnDeletes() tableFile {
	f.deletes = slices.DeleteFunc(slices.Clone(f.deletes), func(e iceberg.ManifestEntry) bool { return deleteTarget(e.DataFile()) == "" })
	return f
}
