package verify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// These checks compare an export's manifests with each other, and with the other records of its runs.

// checkRepeats finds exports of the same key or, without a key, of the same source.
func (v *verifier) checkRepeats(exports []*exportCheck) {
	first := map[string]runstate.Token{}
	for _, x := range exports {
		m := x.last()
		if len(x.artifacts) == 0 {
			continue
		}

		// Rejects are not exported rows, an incremental run continues from its position, and a
		// replace or an upsert leaves no duplicates.
		p, _ := v.planFor(x)
		incremental := m.Position != ""
		if m.Rejects || incremental || overwritesRows(m, p) {
			continue
		}

		what := "key"
		id := fmt.Sprintf("%q %d %q", m.Key, m.Again, x.file())
		if m.Key == "" {
			what = "source"
			id = fmt.Sprint(id, m.Job, m.Fingerprint, m.Columns, x.Rows, path.Ext(x.artifacts[0].Name))
		}
		first[id] = cmp.Or(first[id], x.Run)
		if first[id] != x.Run {
			v.fail(foundDuplicated, x, "", "run %s exported the same %s, and both are published", first[id], what)
		}

		if m.Again > 0 {
			v.note("copies made with --again repeat their rows on purpose")
		}
	}
}

// checkManifests finds lost files, inconsistent totals and gaps between commits.
func (v *verifier) checkManifests(x *exportCheck) {
	next := 1 // the number of the checkpoint that should follow
	for _, m := range x.manifests {
		if !totalsMatch(m) {
			v.fail(foundAltered, x, runstate.ManifestName(m.Run), "its totals are not the sum of its files")
		}
		for _, lost := range m.Lost {
			v.fail(foundMissing, x, lost.Final(), "%s declared lost: %s", outcome.Count(lost.Rows, "row was", "rows were"), lost.Why)
		}

		// Rejects may have been enabled in the middle of an export, so their checkpoints can have
		// gaps. For a table under a root, the sequence is checked at the root.
		if m.Rejects || x.site.Root(m.Run) != nil {
			continue
		}

		commit := v.Marks[m.Run]
		switch {
		case m.Export != "" && m.Checkpoint < next:
			v.fail(foundDuplicated, x, runstate.ManifestName(m.Run), "checkpoint %d was committed twice", m.Checkpoint)
		case m.Checkpoint > next:
			v.fail(foundGap, x, "", "checkpoint %d has no manifest; the next is number %d", next, m.Checkpoint)
		case commit == nil && m.Key != "" && expectsCommitRecord(x.site, m):
			v.note("some keys have no commit record in %s; it is at another destination of the job, or was deleted", x.To)
		case commit != nil && v.lacksPredecessor(m, commit.Begun):
			v.fail(foundGap, x, "", "the commit record of the preceding run %s is missing", commit.Begun.Follows)
		}
		next = m.Checkpoint + 1
	}

	m := x.last()
	endsEarly := m.Export != "" && !m.Final
	if endsEarly && !m.Rejects && !x.site.Continued(m.Run) {
		v.fail(foundGap, x, "", "nothing follows checkpoint %d, which is not the last; the export is running, interrupted or abandoned", m.Checkpoint)
	}
}

// totalsMatch reports whether a manifest's numbers of rows and bytes are the sums of its files.
func totalsMatch(m *publish.Manifest) bool {
	// The totals of many tables include the files in other directories, which m.Artifacts omits.
	artifacts := slices.Clone(m.Artifacts)
	for _, t := range m.Tables {
		if t.To != "." {
			artifacts = append(artifacts, t.Artifacts...)
		}
	}

	var rows, bytes int64
	for _, a := range artifacts {
		rows += a.Rows
		bytes += a.Bytes
	}
	return rows == m.Rows && bytes == m.Bytes
}

// expectsCommitRecord reports whether a site can hold the commit record of a manifest's run. For a
// run of many tables, only the root can.
func expectsCommitRecord(s *history.Site, m *publish.Manifest) bool {
	return !history.OfTables(m) || s.SetOf(m.Run) != nil
}

// lacksPredecessor reports whether a run continues an earlier one, as a later checkpoint or an
// incremental run does, and that run's commit record is missing without a reason.
func (v *verifier) lacksPredecessor(m *publish.Manifest, b *runstate.Begun) bool {
	if v.FollowsPruned(b) {
		return false
	}

	continues := b.Continues() || m.Position != ""
	predecessorInScope := b.Follows > v.Since
	return continues && predecessorInScope && v.Marks[b.Follows] == nil
}

// checkReceipts checks that a table or topic has exactly one receipt for each artifact of an export,
// and no others.
func (v *verifier) checkReceipts(ctx context.Context, x *exportCheck) error {
	v.Activity.Begin("checking the receipts in "+x.site.At.To, 0)
	for _, m := range x.manifests {
		names, err := x.site.Data.Visible(ctx, m.Run, stage.AllFolders)
		if err != nil {
			return err
		}
		receipts := map[string]int{}
		for _, name := range names {
			receipts[name]++
		}

		for _, a := range m.Artifacts {
			if n := receipts[a.Name]; n == 0 {
				v.fail(foundMissing, x, a.Name, "there is no receipt for its %s", outcome.Count(a.Rows, "row", "rows"))
			} else if n > 1 {
				v.fail(foundDuplicated, x, a.Name, "it was committed %d times", n)
			}
			delete(receipts, a.Name)
		}

		for _, name := range slices.Sorted(maps.Keys(receipts)) {
			v.fail(foundUnlisted, x, name, "it has a receipt, but is not in the manifest")
		}
	}

	x.Checked = append(x.Checked, "receipts")
	return nil
}

// checkRecords verifies an export to a table or topic.
func (v *verifier) checkRecords(ctx context.Context, x *exportCheck) error {
	if x.site.Data == nil {
		return nil // its manifests were reported missing
	}
	if err := v.checkReceipts(ctx, x); err != nil {
		return err
	}

	locator := x.site.Data.FileLocator // set if the table consists of files, as in Iceberg
	if x.overlapped && !hasFiles(ctx, locator, x) {
		v.note("a later replace may have removed rows of some exports from %s, so only their commits were checked", x.To)
		return nil
	}

	if locator != nil && !v.upserted(x) {
		return v.checkFiles(ctx, x, v.locateIn(locator))
	}

	var err error
	if x.compareSource && locator != nil && x.site.Data.TableComparer != nil {
		err = v.compareChangelog(ctx, x)
	} else if x.compareSource {
		err = v.compareRecords(ctx, x)
	}

	if !slices.Contains(x.Checked, checkedRows) {
		v.note("receipts prove the commits to %s, not its current contents", x.To)
	}
	return err
}

// checkOtherSinks finds a keyed export that was deleted, along with its commit record, from another
// destination of the job file. Only one destination holds that record, so nothing else names the
// lost files. If a sink was merely added to the job later, the record still exists.
func (v *verifier) checkOtherSinks(x *exportCheck) {
	m := x.last()
	if v.Plan == nil || m.Key == "" || m.Rejects {
		return
	}

	// A run that has a commit record or a root is checked against that instead.
	if v.Commits[m.Run] != nil || x.site.Root(m.Run) != nil {
		return
	}

	expected := map[string]bool{}
	for _, s := range v.Plan.RowSinks() {
		expected[s.Place().To] = true
	}

	present := 0
	for _, s := range v.Sites {
		if s.Rejects || s.Root(m.Run) != nil {
			continue
		}
		if s.Manifests[m.Run] != nil || s.Err != nil { // an unreadable site has its own finding
			present++
		}
	}

	if present < len(expected) {
		v.fail(foundMissing, x, "", "the export is at only %d of the job's %d destinations, and its commit record is gone", present, len(expected))
	}
}
