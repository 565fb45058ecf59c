package export

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// If the sink with the marks was restored, a run of many tables is known only from the root manifests at
// the other sinks. Those name tables, and not the identities of their sinks. An overwrite therefore lists
// such files by root and table, and hands the list on for the tables that it lacks.

const tableSeparator = "#table="

// supersedeListedTables makes the run delete the files of the tables in a root's manifest.
func (n *newRun) supersedeListedTables(root string, m *publish.Manifest) {
	for _, table := range m.Tables {
		n.supersedeManifest(root+tableSeparator+table.Table, &publish.Manifest{Run: m.Run, Artifacts: table.Artifacts})
	}
}

// inheritUnrecorded adds those runs that an earlier overwrite knew only from manifests.
func (n *newRun) inheritUnrecorded(earlier []runstate.Superseded) {
	for _, old := range earlier {
		files := map[string][]string{}
		for at, names := range old.Files {
			if strings.Contains(at, tableSeparator) {
				files[at] = names
			}
		}
		if len(files) > 0 && !slices.ContainsFunc(n.begun.Supersedes, func(s runstate.Superseded) bool { return s.Run == old.Run }) {
			n.begun.Supersedes = append(n.begun.Supersedes, runstate.Superseded{Run: old.Run, Files: files})
		}
	}
}

// locateUnrecorded assigns those files to the run's members, unless a mark has listed them.
func locateUnrecorded(b *runstate.Begun) {
	for _, old := range b.Supersedes {
		for i := len(b.OwnSinks()); i < len(b.Sinks); i++ {
			member := b.Sinks[i]
			files := old.Files[b.Sinks[b.RootOf(i)].Identity+tableSeparator+b.Streams[member.Stream-1].Table]
			if len(files) > 0 && old.Files[member.Identity] == nil {
				old.Files[member.Identity] = files
			}
		}
	}
}
