package verify

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// followMove points a replay at the job file's source, if that has all the export's files below
// another directory. It reports whether it did.
func (v *verifier) followMove(ctx context.Context, x *exportCheck, r *replay) bool {
	m := x.last()
	inventory := source.InventoryOf(v.Catalog.Sources())
	if v.Plan == nil || inventory == nil || !v.Plan.Source.Traits().Files {
		return false
	}

	// The first release listed the source files only in the commit record.
	read := slices.Clone(m.Sources)
	if m.Sources == nil && m.Position == "" {
		for _, split := range r.Splits {
			read = append(read, split.Part)
		}
	}

	// List the job file's source, with the variables that the export had.
	now := v.Plan.Of(x.Run)
	fill := func(text string) string {
		return plan.Expand(text, func(name string) string {
			if template.IsKey(name) {
				return template.KeyValue(name, m.Key)
			} else if m.Identity != nil {
				return m.Identity.Variables[name]
			}
			return ""
		})
	}
	now.Source.Path = fill(now.Source.Path)
	for i, text := range now.Source.MorePaths {
		now.Source.MorePaths[i] = fill(text)
	}
	id := strings.Join(now.Source.Paths(), "\x00")
	if _, listed := v.listed[id]; !listed {
		v.listed[id], _ = inventory.List(ctx, now) // after an error, the caller reports the old location
	}

	moved, dir := rebase(slices.Compact(read), v.listed[id])
	if moved == nil || !strings.HasPrefix(now.Source.Path, dir) {
		return false
	}

	s := &r.Plan.Source
	s.Only = moved
	s.Path = now.Source.Path
	s.MorePaths = now.Source.MorePaths
	s.Literal = now.Source.Literal
	s.WorkDir = now.Source.WorkDir
	v.note("the source has moved, so the files below %s were compared", dir)
	return true
}

// rebase finds files among the current ones after their directory has moved. It returns their new
// paths and the new directory, which ends in a slash, or nil unless all of them are there.
//
// The move is inferred from the current file that shares the most trailing path segments with
// files[0]. For example, /in/2026/a.csv and /archive/2026/a.csv mean that /in is now /archive.
func rebase(files []string, current []source.File) (moved []string, dir string) {
	if len(files) == 0 {
		return nil, ""
	}

	exists := map[string]bool{}
	from := files[0] // the old directory, once a file has matched
	for _, f := range current {
		exists[f.Path] = true
		was, is := files[0], f.Path
		for strings.Contains(was, "/") && strings.Contains(is, "/") && path.Base(was) == path.Base(is) {
			was, is = was[:strings.LastIndexByte(was, '/')], is[:strings.LastIndexByte(is, '/')]
		}
		if len(was) < len(from) {
			from, dir = was, is
		}
	}

	for _, name := range files {
		rest, below := strings.CutPrefix(name, from+"/")
		moved = append(moved, dir+"/"+rest)
		if !below || from == dir || !exists[dir+"/"+rest] {
			return nil, ""
		}
	}
	return moved, dir + "/"
}
