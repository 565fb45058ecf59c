package verify

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A run of many tables has a root site, whose manifest lists all tables, and usually a member site
// for each table. The members are checked after the root, and reported with it as one export.

// exportAt identifies a line of the result.
type exportAt struct {
	run runstate.Token
	to  string
}

// fileAt identifies a published file.
type fileAt struct {
	site *history.Site
	name string
}

// compareMember explains why a member site lacks the manifest of a run, and reports whether it should
// have the run's files. It should only if the root still has the run.
func (v *verifier) compareMember(ctx context.Context, s, root *history.Site, want *publish.Manifest) bool {
	run := want.Run
	name := runstate.ManifestName(run)

	switch {
	case root.Manifests[run] == nil || root.Forgetting[run] || s.Deleted(ctx, run):
		return false
	case root.Moved(run) || s.Moved(run):
		v.noteMoved(root, run, "lost a table")
		return false
	case s.RecopiedAfter(run), lostAndReloaded(ctx, s, root.Manifests[run], want.Table): // the manifest was dropped with the table, or never written
		v.note(skippedReloaded, root.At.To)
		return false
	case v.substituted[root.Manifests[run]] || s.Damaged[name] != nil: // already reported
	case !s.Exists() && s.Records == nil && len(s.Stored) == 0:
		v.reportTable(foundMissing, s, run, want.Table, name, "the export has this table, but its directory was deleted or replaced")
	default:
		v.reportTable(foundMissing, s, run, want.Table, name, "the export has this table, but its manifest was deleted")
	}
	return true
}

// lostAndReloaded reports whether a run's rows of a table were declared lost, and a later run has loaded all of it.
func lostAndReloaded(ctx context.Context, s *history.Site, root *publish.Manifest, table string) bool {
	for _, t := range root.Tables {
		if t.Table == table && len(t.Lost) > 0 {
			by, _ := s.ReloadedBy(ctx, root.Run) // in doubt, the run is reported
			return by != ""
		}
	}
	return false
}

// checkRoot finds a table whose export has no manifest in the directory above it, and no commit record.
func (v *verifier) checkRoot(ctx context.Context, x *exportCheck) {
	if !history.OfTables(x.last()) || x.site.Root(x.Run) != nil || x.site.SetOf(x.Run) != nil {
		return
	}

	switch root := x.site.Above(); {
	case root == nil:
		v.note("%s has only part of an export of many tables; to check all of them, pass the job file or the directory above the tables", x.To)
	case root.Manifests[x.Run] == nil && !root.Deleted(ctx, x.Run):
		v.fail(foundMissing, x, "", "the manifest that lists all tables of the export was deleted or is not written yet")
	}
}

// tableAt returns the table that a finding is about, or "".
func (v *verifier) tableAt(s *history.Site, run runstate.Token, name string) string {
	if table, listed := v.tableOfFile[fileAt{s, name}]; listed {
		return table
	}
	if m := s.Manifests[run]; m != nil {
		return m.Table
	}
	for _, m := range s.Manifests {
		if m.Table != "" {
			return m.Table
		}
	}
	return ""
}

// restrictTables restricts an export of many tables to what is at its site, and recounts it. It also
// leaves out the single files that a later run has replaced, or that were not asked for. It reports
// whether anything is left to check.
func (v *verifier) restrictTables(x *exportCheck, writers map[string]runstate.Token) bool {
	wanted := "" // the only file to verify, if any
	if d := v.Destination; d != nil && d.File {
		wanted = d.Place().File
	}
	skipped := func(a publish.ManifestArtifact) bool {
		if a.As == "" {
			return false
		}
		replaced := writers[a.As] != x.Run
		unwanted := wanted != "" && a.As != wanted
		return replaced || unwanted
	}

	x.artifacts = slices.DeleteFunc(x.artifacts, skipped)
	x.Rows = 0
	x.Bytes = 0
	for _, a := range x.artifacts {
		x.Rows += a.Rows
		x.Bytes += a.Bytes
	}

	for _, t := range history.TablesOf(x.last()) {
		if t.To != "." { // the table has its own site
			continue
		}
		if slices.ContainsFunc(t.Artifacts, skipped) {
			if wanted == "" {
				v.note("later runs have replaced files in %s, so their earlier exports cannot be checked", x.To)
			}
			continue
		}

		x.Tables++
		for _, a := range t.Artifacts {
			v.tableOfFile[fileAt{x.site, a.Final()}] = t.Table
		}
		for _, a := range t.Lost {
			v.tableOfFile[fileAt{x.site, a.Final()}] = t.Table
		}
	}

	x.Artifacts = len(x.artifacts)
	return x.Tables > 0 || x.site.SetOf(x.Run) != nil
}

// conclude sets the result of an export from the findings at its site.
func (x *exportCheck) conclude(findings []Finding) {
	failed := map[string]bool{}
	for _, f := range findings {
		if f.Run == x.Run {
			failed[f.Table] = true
		}
	}

	x.OK = len(failed) == 0
	delete(failed, "") // findings about no particular table
	x.FailedTables = min(len(failed), x.Tables)
}

// record adds a checked export to the result. The tables under one root share a line.
func (v *verifier) record(x *exportCheck) {
	at := exportAt{x.Run, x.To}
	i, known := v.lines[at]
	if !known {
		v.lines[at] = len(v.Exports)
		v.Exports = append(v.Exports, x.VerifiedExport)
		return
	}

	// The line names only the checks that were made for all of its tables that have artifacts.
	line := &v.Exports[i]
	if line.Tables == 0 {
		line.Checked = x.Checked
	}
	line.Checked = slices.DeleteFunc(line.Checked, func(kind string) bool { return x.Artifacts > 0 && !slices.Contains(x.Checked, kind) })

	line.Tables += x.Tables
	line.Artifacts += x.Artifacts
	line.Rows += x.Rows
	line.Bytes += x.Bytes
	line.FailedTables += x.FailedTables
	line.OK = line.OK && x.OK
}

// hasOwnDirectory reports whether a manifest should list every file in a site's directory. A single
// file may have unrelated files beside it, and so may the tables under a root.
func hasOwnDirectory(s *history.Site, exports []*exportCheck) bool {
	if s.File {
		return false
	}
	isOrdinary := func(x *exportCheck) bool { return !history.OfTables(x.last()) }
	return !s.IsRoot() || slices.ContainsFunc(exports, isOrdinary)
}
