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
	read := slices.Clone(m.Sources)
	if m.Sources == nil && m.Position == "" {
		for _, split := range r.Splits { // the first release listed them only in the commit record
			read = append(read, split.Part)
		}
	}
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
		v.listed[id], _ = inventory.List(ctx, now) // the old location is then reported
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

// rebase finds files among the current ones, below a new directory that ends in a slash. That is
// what remains of the current file that shares the longest end with the first. It returns nil unless
// all are there.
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
