package export

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// If the sink with the commit records was restored from a backup, the runs that an overwrite
// replaces (supersedes) are "unrecorded": only the manifests at the other sinks show them.
//
// The files to delete are normally listed by the identity of their sink. But in a job of many
// tables, the manifest at the root destination has only the tables' names. An overwrite therefore
// lists such files under the root's identity, tableSeparator and the table's name. Later overwrites
// inherit that list, for the sake of the tables that this one lacks.
const tableSeparator = "#table="

// supersedeUnrecorded makes the run replace the key's runs that have a manifest at some sink, even
// without a commit record. It fails if such a run is not the job's to replace, unless it is
// deleted.
func (pl *placer) supersedeUnrecorded(ctx context.Context) error {
	for i, sink := range pl.ledger.Open {
		manifests, err := pl.ledger.ManifestsOfKey(ctx, i, pl.req.Key)
		if err != nil {
			return err
		}

		for _, m := range manifests {
			trace, err := publish.EndAt(ctx, sink, m.Run)
			if err != nil {
				return err
			}
			deleted, _ := pl.ledger.Deleted(ctx, i, m.Run) // deleting it again does no harm
			gone := deleted && trace != publish.Manifested

			export := history.Describe(m)
			verdict := ownership.Job{Plan: &pl.req.Plan}.Classify(export)
			if !verdict.Replaceable() && !gone {
				return foreignExport(m.Key, verdict.Why, export.Run)
			}

			mayHaveFiles := !gone || len(m.Tables) > 0 // a root is deleted before its tables
			if !verdict.Replaceable() || !mayHaveFiles {
				continue
			}
			pl.supersedeManifest(i, m)
		}
	}
	return nil
}

// supersedeManifest makes the run delete what a manifest lists at one of the ledger's sinks.
func (pl *placer) supersedeManifest(sink int, m *publish.Manifest) {
	pl.supersedeAt(pl.ledger.Plans[sink], pl.ledger.Open[sink].Identity(), m)
}

// supersedeAt is supersedeManifest for any sink, which has the given identity.
func (pl *placer) supersedeAt(s plan.Sink, identity string, m *publish.Manifest) {
	pl.replacedFiles = append(pl.replacedFiles, m)

	files := pl.supersedeFiles(identity, m.Run, m.Artifacts)
	if s.Layout == plan.LayoutDir && s.Marker != "" {
		files[identity] = append(files[identity], s.Marker)
	}
	for _, t := range m.Tables {
		pl.supersedeFiles(identity+tableSeparator+t.Table, m.Run, t.Artifacts)
	}
}

// supersedeFiles makes the run delete the files that the manifest of run id lists for a sink. Users
// can edit a manifest, so only names that contain that run ID count. It returns that run's entry in
// pl.Supersedes, a map of files by sink, to which the caller may add.
func (pl *placer) supersedeFiles(sink string, id runstate.Token, artifacts []publish.ManifestArtifact) map[string][]string {
	i := slices.IndexFunc(pl.Supersedes, func(old runstate.Superseded) bool { return old.Run == id })
	if i < 0 {
		i = len(pl.Supersedes)
		pl.Supersedes = append(pl.Supersedes, runstate.Superseded{Run: id, Files: map[string][]string{}})
	}

	files := pl.Supersedes[i].Files
	for _, a := range artifacts {
		if name, err := runstate.ParseName(a.Name); err == nil && name.Run == id && !slices.Contains(files[sink], a.Final()) {
			files[sink] = append(files[sink], a.Final())
		}
	}
	return files
}

// inheritUnrecorded makes the run also delete the tables' files that earlier overwrites knew only
// from manifests. earlier is what those overwrites have superseded.
func (pl *placer) inheritUnrecorded(earlier []runstate.Superseded) {
	for _, old := range earlier {
		files := maps.Clone(old.Files)
		maps.DeleteFunc(files, func(at string, _ []string) bool { return !strings.Contains(at, tableSeparator) })
		if len(files) > 0 && !slices.ContainsFunc(pl.Supersedes, func(s runstate.Superseded) bool { return s.Run == old.Run }) {
			pl.Supersedes = append(pl.Supersedes, runstate.Superseded{Run: old.Run, Files: files})
		}
	}
}

// locateUnrecorded takes the files that are listed by root and table name, and lists them under the
// identity of that table's sink, which is known now that it is open. A list from a commit record
// takes precedence.
func (o *opened) locateUnrecorded() {
	for _, old := range o.Supersedes {
		for _, t := range o.members {
			for i, id := range t.ids {
				files := old.Files[o.root.ids[i].Identity+tableSeparator+t.Name]
				if len(files) > 0 && old.Files[id.Identity] == nil {
					old.Files[id.Identity] = files
				}
			}
		}
	}
}
