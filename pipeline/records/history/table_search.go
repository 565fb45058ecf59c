package history

import (
	"context"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ruleOf finds a site among the destinations of a job of many tables, which are called roots. It
// returns the root whose template matches the site, and the sink that the job's last table rule
// gives the tables under that root. Both are zero if no root matches.
func (v *Survey) ruleOf(s *Site) (root, table plan.Sink) {
	for i, root := range v.job.RowSinks() {
		if _, ok := patternOf(unexpanded(root)).match(s.At.To); ok && len(v.job.Rules) > 0 {
			return root, v.job.Rules[len(v.job.Rules)-1].Sinks[i]
		}
	}
	return plan.Sink{}, plan.Sink{}
}

// TableSink returns the settings that the job gives the tables under a root, and whether it has that root.
func (s *Site) TableSink() (plan.Sink, bool) {
	root, table := s.survey.ruleOf(s)
	return table, root.Tables != ""
}

// Produces reports whether the job would have put the tables where a manifest at its root has them.
func (s *Site) Produces(m *publish.Manifest) bool {
	root, table := s.survey.ruleOf(s)
	if root.Tables == "" || len(m.Tables) == 0 {
		return false
	}

	// Match the first table's path against the job's template for the paths of tables.
	first := m.Tables[0]
	values, ok := Match(plan.Sink{To: "/" + root.Tables}, path.Join("/", first.To, singleFile(first)), m.Key, m.Run)
	isSingleFile := singleFile(first) != ""
	if !ok || table.File != isSingleFile {
		return false
	}

	// {table} also matches what another template has made, as in copy_{table}, so the matched text
	// must be the end of the table's name.
	name, _ := url.PathUnescape(values[plan.VarTable])
	unquoted := strings.NewReplacer(`"`, "", "`", "").Replace
	if !strings.HasSuffix(unquoted(first.Table), unquoted(name)) {
		return false
	}

	// The root's recorded identity includes its template. If no other variables are unset, the two
	// templates can be compared exactly.
	maps.DeleteFunc(values, func(name, _ string) bool { return plan.IsTableVariable(name) })
	if set := s.SetOf(m.Run); set != nil && set.begun != nil && len(values) == 0 {
		return fileOf(set.begun.Sinks[set.index]) == "/"+root.Place().File
	}
	return true
}

// isRootFor reports whether the job would have made the site the root of a manifest's run.
func (s *Site) isRootFor(m *publish.Manifest) bool {
	root, _ := s.survey.ruleOf(s)
	values, ok := Match(unexpanded(root), s.At.To, m.Key, m.Run)

	// The values that the address implies must be the values that the run had.
	for name, value := range values {
		ok = ok && m.Identity != nil && plan.HideValue(m.Identity.Variables[name]) == plan.HideValue(value)
	}
	return ok && root.Tables != ""
}

// Parents returns the directories above an address, the nearest first.
func Parents(to string) (dirs []string) {
	server := location.Server(to)
	rest := strings.TrimPrefix(to, server)
	for strings.HasPrefix(rest, "/") && rest != "/" {
		rest = path.Dir(rest)
		if rest == "/" && server != "" {
			return append(dirs, server)
		}
		dirs = append(dirs, server+rest)
	}
	return dirs
}

// enclosingManifest looks in the directories above a site for the manifest of the whole run, which
// lists the tables of m among others. It returns nil if there is none. A directory that cannot be
// read counts as having no manifest.
func (v *Survey) enclosingManifest(ctx context.Context, s *Site, m *publish.Manifest) *publish.Manifest {
	tables, at := TablesOf(m), manifestPlace(s.Sink)
	if s.Records != nil || len(tables) == 0 || tables[0].To != "." {
		return nil
	}

	for _, dir := range Parents(at.To) {
		var whole *publish.Manifest
		_ = v.Sinks.Peek(ctx, stage.Place{To: dir, Reach: at.Reach, Shape: at.Shape}, func(sink *features.Sink) (err error) {
			whole, err = readManifest(ctx, sink, runstate.ManifestName(m.Run))
			return err
		})

		isAtSite := func(t publish.ManifestTable) bool { return below(dir, t.To) == at.To }
		if whole != nil && slices.ContainsFunc(whole.Tables, isAtSite) {
			return whole
		}
	}
	return nil
}

// Above returns the nearest site with an ID that contains this one, or nil.
func (s *Site) Above() *Site {
	for _, dir := range Parents(s.At.To) {
		if o := s.survey.byAddress[dir]; o != nil && o.Exists() {
			return o
		}
	}
	return nil
}

// searchMembers adds the directories of tables that no record names. A run whose state is lost may
// have staged files there.
func (v *Survey) searchMembers(ctx context.Context) {
	for _, s := range slices.Clone(v.Sites) {
		root, table := v.ruleOf(s)
		if root.Tables == "" || s.Records != nil || s.Err != nil {
			continue
		}

		dir, file := root.Tables, ""
		if table.File {
			dir, file = path.Dir(dir), path.Base(dir)
		}
		if template, err := s.memberDirectory(table, dir, file); err == nil && dir != "." {
			v.addMatching(ctx, template)
		}
	}
}

// Members returns the directories below a destination that a run of many tables may have written to.
// It returns none for a destination that has only exports of single tables.
func (scanner *Scanner) Members(ctx context.Context, at stage.Place) (members []stage.Place, err error) {
	backend, err := scanner.Catalog.Backend(at.To)
	if err != nil {
		return nil, err
	}
	isSingleFile := at.File != "" && at.Tables == ""
	if backend.Store == nil || at.Set || isSingleFile {
		return nil, nil
	}

	v := scanner.newSurvey(Scope{}, &Activity{})
	v.leftovers = true
	root := v.add(ctx, plan.Sink{To: at.To, Reach: at.Reach, Shape: at.Shape, Tables: at.Tables})
	defer v.Close()

	// Search by the template of the tables' paths if it is known, and otherwise walk the
	// destination.
	var dirs []string
	if at.Tables != "" {
		// The place does not say whether a table is a directory or a single file, so try both.
		for _, file := range []bool{false, true} {
			template := plan.Sink{To: below(at.To, at.Tables), File: file, Layout: plan.LayoutDir, Reach: at.Reach, Shape: at.Shape}
			err = scanner.eachDirectory(ctx, template, -1, func(found plan.Sink) error {
				dirs = append(dirs, found.Place().To)
				return nil
			})
			if err != nil {
				return nil, outcome.IgnoreAbsent(err)
			}
		}
	} else if root.Err == nil && (len(root.Manifests) == 0 || root.IsRoot()) {
		dirs = v.exportDirs(ctx, root)
	}

	// Keep the directories that have an ID, which shows that a run has used them.
	slices.Sort(dirs)
	for _, dir := range slices.Compact(dirs) {
		member := v.withLayout(ctx, plan.Sink{To: dir, Reach: at.Reach, Shape: at.Shape}).Place()
		if used, _ := scanner.HasID(ctx, member); used { // an unreadable directory may not be a member
			members = append(members, member)
		}
	}
	return members, root.Err
}
