package schema

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"unicode"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

// The columns of a source are those of all its files, so good files can hide a foreign one. This file
// refuses what would be refused alone.

// judgeFiles returns the error for the first file that does not belong in the source, or else failure, which
// is that of resolving all files together. spec is the plan before that.
func (r *resolution) judgeFiles(ctx context.Context, spec plan.Plan, failure error) error {
	files, ok := r.Source.(source.LayoutLister)
	isAlone := len(spec.Source.Only)+len(spec.Source.Waiting) == 1
	if !ok || !spec.Infer || isAlone || outcome.CodeOf(failure) == outcome.Unavailable {
		return failure
	}

	var added []string
	if failure == nil {
		added = r.newColumns()
	}
	acceptsAny := spec.Evolve && !spec.Extend && len(spec.Source.Waiting) == 0
	isFirstDelivery := spec.Incremental != nil && !spec.Overwrite && len(r.tables) == 0 && (r.first || r.Latest == nil && failure != nil)
	if len(added) == 0 && (!isFirstDelivery || acceptsAny) {
		return failure
	}

	if isFirstDelivery && len(spec.Source.Waiting) > 0 {
		spec.Source.Only = slices.Concat(spec.Source.Only, spec.Source.Waiting)
		all, _, err := r.Catalog.Sources().Find(ctx, spec)
		if err != nil {
			return outcome.SourceFailure(err)
		}
		files = all.(source.LayoutLister)
	}

	layouts, err := files.Layouts(ctx)
	switch {
	case failure != nil && (err != nil || len(layouts) < 2):
		return failure
	case err != nil:
		return outcome.SourceFailure(err)
	case len(layouts) < 2:
		return nil
	case isFirstDelivery:
		return cmp.Or(r.checkMajority(layouts), failure)
	}

	for _, l := range layouts {
		if slices.ContainsFunc(l.Names, func(name string) bool { return slices.ContainsFunc(added, resembles(name)) }) {
			if err := r.resolveAlone(ctx, spec, l.File); err != nil {
				return err
			}
		}
	}
	return nil
}

// newColumns returns the names of the columns that the job's tables or its previous export lack.
func (r *resolution) newColumns() []string {
	added := slices.Concat(r.added, r.Plan.Resolved.Deferred)
	for _, c := range r.Changes {
		added = append(added, columnsOf(c.Added)...)
	}
	return added
}

// resolveAlone returns the refusal that a file would get if it were the whole source.
func (r *resolution) resolveAlone(ctx context.Context, spec plan.Plan, name string) error {
	spec.Source.Only = []string{name}
	spec.Source.Waiting = nil
	src, _, err := r.Catalog.Sources().Find(ctx, spec)
	if err != nil {
		return outcome.SourceFailure(err)
	}

	alone, err := r.withLog(slog.New(slog.DiscardHandler)).Explain(ctx, spec, src)
	if outcome.CodeOf(err) != outcome.Usage {
		return err
	}
	r.Compared = alone.Compared
	return &sourcefiles.RefusedFile{Path: name, Err: advice.Errorf("%s: %w", name, err)}
}

// checkMajority refuses a file that has little in common with most others, where no earlier export or table
// says which columns are right.
func (r *resolution) checkMajority(layouts []source.Layout) error {
	support := func(l source.Layout) (files int) {
		for _, other := range layouts {
			if !r.areForeign(l, other) {
				files += other.Count
			}
		}
		return files
	}

	usual := slices.MaxFunc(layouts, func(a, b source.Layout) int { return support(a) - support(b) })
	at := slices.IndexFunc(layouts, func(l source.Layout) bool { return r.areForeign(l, usual) })
	if at < 0 {
		return nil
	}

	foreign := layouts[at]
	fix := advice.Plain("remove the file that does not belong there")
	if !r.Plan.Incremental.ReplacesFiles {
		fix = advice.Textf("%s or, to export both, use %s", fix, advice.Value("on_schema_change", "evolve"))
	}

	err := outcome.Failf(outcome.Usage, nil, "%s has the columns %s, but %s has %s; %s",
		foreign.File, outcome.Abbreviate(foreign.Names), usual.File, outcome.Abbreviate(usual.Names), fix)
	if support(foreign) == support(usual) {
		return err.Because(cause.SourceSettings)
	}
	return &sourcefiles.RefusedFile{Path: foreign.File, Err: err.Because(cause.Columns)}
}

// areForeign reports whether two files share fewer columns than either has of its own. Records of JSON often have
// only a few of their keys, so they must share none.
func (r *resolution) areForeign(a, b source.Layout) bool {
	shared := 0
	for _, name := range a.Names {
		if slices.ContainsFunc(b.Names, resembles(name)) {
			shared++
		}
	}

	hasAllColumns := !r.rules.text || r.rules.untyped
	return shared == 0 || hasAllColumns && shared < len(a.Names)-shared && shared < len(b.Names)-shared
}

// resembles returns a test for the names that differ from one only in case and punctuation.
func resembles(name string) func(string) bool {
	essence := func(name string) string {
		return strings.ToLower(strings.Join(strings.FieldsFunc(name, func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) }), ""))
	}

	want := essence(name)
	return func(other string) bool { return other == name || essence(other) == want }
}
