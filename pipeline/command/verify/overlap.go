package verify

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// This file finds rows that are at a destination twice because one job has exported the same source
// file both with a key and incrementally. An incremental run skips the files that the job has
// already exported with a key, but nothing stops a keyed run, such as a backfill, from reading a
// file that an incremental run has exported. For example:
//
//	run A   incremental   reads eu.csv and us.csv
//	run B   --key eu      reads eu.csv
//	run C   --key asia    reads asia.csv
//
// Each export matches its own manifest, so no other check notices that the rows of eu.csv were
// appended twice. checkOverlap indexes the files of the incremental exports (eu.csv and us.csv map
// to A), and then looks up the files of each keyed export. It reports B for sharing eu.csv with A.
//
// Two keyed exports may share a file, because each key asks for an export of its own.

// exportedFile identifies the rows that a job has taken from one version of a source file. Two
// exports have appended the same rows if all fields are equal.
type exportedFile struct {
	job     string // the job's name, filter and parameters; see jobIdentity
	path    string
	content string // the file's fingerprint, which tells its versions apart
}

// checkOverlap reports the source files that are in both a keyed and an incremental export of one job.
func (v *verifier) checkOverlap(s *history.Site) {
	keyed, incremental := keyedAndIncremental(s)
	if len(keyed) == 0 || len(incremental) == 0 {
		return
	}

	exportedBy := map[exportedFile]*publish.Manifest{}
	for _, m := range incremental {
		for _, f := range v.appendedFiles(s, m) {
			exportedBy[f] = m
		}
	}

	for _, m := range keyed {
		shared := map[runstate.Token][]string{} // source paths, by incremental export
		for _, f := range v.appendedFiles(s, m) {
			other := exportedBy[f]
			if other == nil {
				continue
			}

			// It is enough that one of the two exports is being verified, as with --key.
			if v.Selects(s, m) || v.Selects(s, other) {
				id := exportID(other)
				shared[id] = append(shared[id], f.path)
			}
		}

		for _, other := range slices.Sorted(maps.Keys(shared)) {
			v.report(foundDuplicated, s, exportID(m), "", "key %q and the incremental run %s both exported %s", m.Key, other, outcome.Abbreviate(shared[other]))
		}
	}
}

// keyedAndIncremental returns the manifests of a site's keyed and incremental runs, oldest first.
func keyedAndIncremental(s *history.Site) (keyed, incremental []*publish.Manifest) {
	for _, run := range slices.Sorted(maps.Keys(s.Manifests)) {
		switch m := s.Manifests[run]; {
		case history.OfTables(m): // an export of many tables has no source files
		case m.Position != "":
			incremental = append(incremental, m)
		case m.Key != "" && m.Again == 0: // a copy made with --again repeats its rows on purpose
			keyed = append(keyed, m)
		}
	}
	return keyed, incremental
}

// appendedFiles returns the source files whose rows a run has added to a site. It returns nil if
// the run cannot have duplicated any rows, or if its files are unknown.
func (v *verifier) appendedFiles(s *history.Site, m *publish.Manifest) (files []exportedFile) {
	// A manifest has only the paths of the source files. Their versions are in the run's journal
	// or commit record, in a form that only the source's inventory can decode.
	state := v.Commits[m.Run]
	inventory := source.InventoryOf(v.Catalog.Sources())
	versionsKnown := state != nil && inventory != nil
	if !versionsKnown {
		return nil
	}

	// An export that commits each checkpoint lists its files only in its last manifest, so it
	// counts once, when it is complete.
	listsSources := m.Sources != nil
	if !listsSources {
		return nil
	}

	// The manifest of a rejects directory describes rejected records, not exported rows.
	exportedRows := !m.Rejects && state.Totals().Rows != 0
	if !exportedRows {
		return nil
	}

	// Without the run's plan, its filter and the modes of its sinks are unknown.
	export := ownership.Recorded(state.Begun)
	if export.Plan == nil {
		return nil
	}

	// Writing rows again duplicates nothing if they take the place of the earlier ones.
	overwritesFile := s.File
	if overwritesFile || overwritesRows(m, *export.Plan) {
		return nil
	}

	job := v.jobIdentity(export)
	for _, f := range inventory.Files(state.Begun.Source) {
		if f.Bytes > 0 { // an empty file has no rows to duplicate
			files = append(files, exportedFile{job, f.Path, f.Content})
		}
	}
	return files
}

// jobIdentity returns a string that is equal for two exports if they belong to one job and select
// the same rows of a file. Another filter or other parameters may select other rows. The export
// must have a plan.
func (v *verifier) jobIdentity(export ownership.Export) string {
	// The job file can claim the exports of other job names, as it does after a rename.
	name := export.Name
	if v.Plan != nil && slices.Contains(v.Plan.Owns, name) {
		name = v.Job
	}

	p, _ := export.Plan.Redacted() // as it is if it comes from a commit record
	return fmt.Sprintf("%q %q %q", name, p.Where, p.Parameters())
}
