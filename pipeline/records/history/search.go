package history

import (
	"context"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// recordPath matches the path of a commit record or of a directory's ID. Its groups are the parent
// of the hidden directory, the name of an atomic directory if there is one, and the file's name. The
// first two together give the export's directory, because an atomic directory keeps its records in
// its parent.
var recordPath = regexp.MustCompile(`^(.*/)?` + regexp.QuoteMeta(stage.Hidden) + `/(?:set-([^/]+)/)?(key-[^/]+\.json|id)$`)

// exportDirs returns the directories below a site that have manifests, unpartitioned output or
// commit records. Records count because only they remain after rm DIR/*. In a survey for leftovers,
// an ID is enough. A failure to walk the site is stored in s.Err.
func (v *Survey) exportDirs(ctx context.Context, s *Site) (addresses []string) {
	if s.Data == nil || s.Data.Directory == nil {
		return nil
	}

	found := map[string]bool{}
	visit := func(name string) {
		dir, ok := v.exportDirOf(name)
		if ok && dir != "." && !strings.Contains(dir, stage.Hidden) {
			found[dir] = true
		}
	}

	dirs := []string{""}
	s.Err = s.Data.Directory.Walk(ctx, "", func(e stage.Entry) {
		visit(e.Name)
		if e.Dir {
			dirs = append(dirs, e.Name)
		}
	})

	// The walk of a file system omits hidden directories, so look into the hidden directory of each
	// directory that is not found yet. Only a survey for leftovers looks below a found directory.
	slices.Sort(dirs)
	for _, dir := range dirs {
		known := strings.Contains(dir, stage.Hidden) || found[dir]
		for at := dir; at != "." && at != "/" && !v.leftovers; at = path.Dir(at) {
			known = known || found[at]
		}
		if known || ctx.Err() != nil {
			continue
		}

		at := s.At
		at.To, at.Set = strings.TrimSuffix(at.To+"/"+dir, "/"), false
		err := v.Sinks.Visit(ctx, at, func(sink *features.Sink) error {
			if sink.Directory == nil {
				return nil
			}
			return sink.Directory.Walk(ctx, stage.Hidden, func(e stage.Entry) { visit(path.Join(dir, e.Name)) })
		})
		if outcome.IgnoreAbsent(err) != nil && dir != "" {
			found[dir] = true // the caller reports the error if the directory is in its scope
		}
	}

	for _, dir := range slices.Sorted(maps.Keys(found)) {
		addresses = append(addresses, s.At.To+"/"+dir)
	}
	return addresses
}

// exportDirOf returns the directory in which a file shows an export. ok is false if the file is not
// a record, a manifest or unpartitioned output.
func (v *Survey) exportDirOf(name string) (dir string, ok bool) {
	if m := recordPath.FindStringSubmatch(name); m != nil {
		parent, atomicDir := m[1], m[2]
		isID := m[3] == "id"
		if v.leftovers || !isID {
			return path.Clean(parent + atomicDir), true
		}
	}

	dir = path.Dir(name)
	_, err := runstate.ParseName(path.Base(name))
	isUnpartitionedOutput := err == nil && !strings.Contains(path.Base(dir), "=")
	return dir, IsManifest(name) || isUnpartitionedOutput
}

// journaledDirs returns the directories below a site to which, according to the journals, a run with
// a commit record has written. The directories may have been deleted since.
func (v *Survey) journaledDirs(s *Site) (addresses []string) {
	for _, r := range v.Journals {
		b := r.Begun()
		if b == nil || b.MarkKey() == "" || r.View.State.Decision != runstate.Commit {
			continue
		}
		for _, id := range b.Sinks {
			if to := directoryOf(id); !id.Rejects && strings.HasPrefix(to, s.At.To+"/") {
				addresses = append(addresses, to)
			}
		}
	}
	return addresses
}
