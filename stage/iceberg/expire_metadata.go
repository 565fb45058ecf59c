//go:build !slim

package iceberg

import (
	"context"
	"encoding/json"
	"io/fs"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

var metadataName = regexp.MustCompile(`^(\d{1,9})-[0-9a-f-]+\.metadata\.json$`)

// metadataVersion returns the number in a metadata file's name, or else fallback.
func metadataVersion(name string, fallback int) int {
	match := metadataName.FindStringSubmatch(name)
	if match == nil {
		return fallback
	}
	n, _ := strconv.Atoi(match[1]) // it is short enough
	return n
}

// removeOldMetadata deletes the metadata files that are older than the table's log, if the table has
// write.metadata.delete-after-commit.enabled. Commits delete most of them, but not those of killed or
// refused commits, nor those from before the property was set.
func (m *maintainer) removeOldMetadata(ctx context.Context, t *table.Table) error {
	dir := metadataDir(t.Metadata())
	enabled := t.Properties().GetBool(table.MetadataDeleteAfterCommitEnabledKey, false)
	inTable := below(t.Location(), dir) != ""
	if !enabled || !inTable || m.storage.isBare(dir) {
		return nil
	}

	oldest := metadataVersion(path.Base(t.MetadataLocation()), 0)
	for previous := range t.Metadata().PreviousFiles() {
		oldest = min(oldest, metadataVersion(path.Base(previous.MetadataFile), 0))
	}

	entries, err := m.walk(ctx, dir, "")
	if err != nil {
		return err
	}
	g := newGarbage()
	files := fileIO{ctx, m.storage}
	for _, e := range entries {
		if metadataVersion(e.Name, math.MaxInt) >= oldest {
			continue
		}

		location := dir + "/" + e.Name
		owner, err := tableUUIDIn(files, location) // a renamed table may share the directory
		if err == nil && owner == t.Metadata().TableUUID().String() {
			g.add(sizedFile{location, e.Bytes})
			if !m.DryRun {
				err = files.Remove(location)
			}
		}
		if ignore(err, fs.ErrNotExist) != nil {
			return err
		}
	}

	if len(g.files) == 0 {
		return nil
	}
	return m.report(g.step("orphans", "old metadata"), nil)
}

func tableUUIDIn(files fileIO, location string) (string, error) {
	f, err := files.Open(location)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var metadata struct {
		UUID string `json:"table-uuid"`
	}
	_ = json.NewDecoder(f).Decode(&metadata) // an unreadable file is not provably ours
	return metadata.UUID, nil
}

// keptPermanent is the number of permanent receipts that stay, however old they are.
const keptPermanent = 100

// retirePermanent removes the receipts of old scoped replaces that added no rows. Only these receipts
// tell an even older replace that it is superseded. The base notes of such older runs are therefore
// deleted first, after which they can no longer commit.
func (m *maintainer) retirePermanent(ctx context.Context, t *table.Table) error {
	var runs []runstate.Token
	for name, value := range t.Properties() {
		id, isReceipt := strings.CutPrefix(name, receiptPrefix)
		run, err := runstate.ParseToken(id)
		if !isReceipt || err != nil {
			continue
		}
		if parseReceipt(value).Permanent && run.Began().Before(m.KeepSince) {
			runs = append(runs, run)
		}
	}
	if len(runs) < 2*keptPermanent || m.DryRun {
		return nil
	}
	slices.Sort(runs)
	runs = runs[:len(runs)-keptPermanent]

	notes, err := m.walk(ctx, m.dir, stage.Hidden)
	if err != nil {
		return err
	}
	for _, e := range notes {
		isOlderBase := baseNote("") < e.Name && e.Name < baseNote(runs[len(runs)-1])
		if isOlderBase {
			if err := m.notes.Remove(ctx, e.Name); err != nil {
				return err
			}
		}
	}

	removed := iceberg.Properties{}
	for _, name := range m.retire(ctx, runs) {
		removed[name] = ""
	}
	return m.setProperties(ctx, t.Metadata(), removed)
}
