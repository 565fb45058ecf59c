package verify

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/records/readback"
)

// Upserts, compactions and other writers leave a table with files that no export lists. A reader needs
// all of them, so the current snapshot is checked too.

const checkedSnapshot = "snapshot"

// needsSnapshot reports whether a site's current snapshot should be checked. When only one key or
// the recent runs are verified, it is checked only if the files of some export could not be.
func (v *verifier) needsSnapshot(exports []*exportCheck) bool {
	if len(exports) == 0 || exports[0].site.Data == nil || exports[0].site.Data.FileTable == nil {
		return false
	}

	whole := v.Key == "" && v.Since == ""
	return whole || slices.ContainsFunc(exports, func(x *exportCheck) bool { return !slices.Contains(x.Checked, "sizes") })
}

// checkSnapshot checks the table's files, apart from those that its exports have covered. The findings
// belong to x, its latest export.
func (v *verifier) checkSnapshot(ctx context.Context, x *exportCheck) error {
	var files []features.TableFile
	var bytes int64
	v.Activity.Begin("checking the files of "+x.site.At.To, 0)
	err := x.site.Data.FileTable.EachFile(ctx, func(f features.TableFile) {
		_, covered := v.located.Load(f.Path)
		needsReading := v.Deep && !f.Index
		relevant := f.Damage() != "" || needsReading
		if relevant && !covered {
			files = append(files, f)
			bytes += f.Size
		}
	})
	if err != nil {
		return fmt.Errorf("check the current snapshot: %w", err)
	}

	if v.Deep {
		v.Activity.Begin("reading the files of "+x.site.At.To, bytes)
	} else {
		v.note(notRead)
	}

	findings := make([]Finding, len(files))
	var group errgroup.Group
	group.SetLimit(max(v.Workers, 1))
	for i, f := range files {
		group.Go(func() error {
			findings[i].Kind, findings[i].Detail = v.judgeTableFile(ctx, f)
			return nil
		})
	}
	_ = group.Wait() // errors are findings

	for i, found := range findings {
		if found.Kind == foundUnverifiable {
			v.fail(found.Kind, x, files[i].Location, "%s", found.Detail)
		} else if found.Kind != "" {
			v.fail(found.Kind, x, files[i].Location, "the current snapshot needs this file, which %s; %s", found.Detail, v.repairAdvice(x, files[i]))
		}
	}

	if !slices.Contains(x.Checked, "sizes") {
		x.Checked = append(x.Checked, checkedSnapshot)
	}
	return nil
}

// judgeTableFile returns the kind of finding for a file, or "". Damage is described as by f.Damage.
func (v *verifier) judgeTableFile(ctx context.Context, f features.TableFile) (kind, detail string) {
	if damage := f.Damage(); damage != "" {
		return damageKind(f), damage
	}

	how := readback.File{Progress: v.Activity.Advance}
	if f.Rows > 0 {
		how.Format, _ = v.Catalog.Format("parquet", nil) // every build with such tables has it
	}
	if f.Own { // decoding checks its pages; other writers may use features that clinkctl cannot decode
		how.Row = func([]byte) {}
	}

	content, err := storedFile{f.Store, f.Path, f.Found}.read(ctx, how)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return foundMissing, "does not exist"
	case err != nil:
		return foundUnverifiable, err.Error()
	case content.Invalid != nil:
		return foundAltered, fmt.Sprintf("cannot be read: %v", content.Invalid)
	case content.Rows != f.Rows:
		return foundAltered, fmt.Sprintf("has %s, expected %d", outcome.Count(content.Rows, "row", "rows"), f.Rows)
	}
	return "", ""
}

func damageKind(f features.TableFile) string {
	if f.Missing {
		return foundMissing
	}
	return foundAltered
}

// repairAdvice says what to do about a damaged file of an export's table.
func (v *verifier) repairAdvice(x *exportCheck, f features.TableFile) string {
	p, i := v.planFor(x)
	if i < 0 || !p.Sinks[i].Mirrors() || f.Index {
		return reloadAdvice
	}
	var tables []string
	if table := x.last().Table; table != "" {
		tables = append(tables, table)
	}
	return "restore it, or copy the table again with `" + position.ResyncCommand(v.Env, tables...).String() + "`"
}

// reloadAdvice is for a table that cannot take a new copy of its rows.
const reloadAdvice = "restore it, or drop the table and run the job"

// snapshotDamage returns a file that explains why a table could not be compared with its source, or nil.
func (v *tableVerifier) snapshotDamage(ctx context.Context, t *position.Expected) (damaged *features.TableFile) {
	for _, s := range t.Plan.RowSinks() {
		if !s.Upserts() || damaged != nil {
			continue
		}
		_ = v.Sinks.Visit(ctx, s.Place(), func(sink *features.Sink) error { // on failure, the caller reports the comparison's error
			if sink.FileTable != nil {
				damaged = features.FirstDamage(ctx, sink.FileTable)
			}
			return nil
		})
	}
	return damaged
}
