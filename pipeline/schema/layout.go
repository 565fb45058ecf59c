package schema

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// CompareLayouts warns if the new files cannot be read together with those of the job's previous
// export, for reasons that Resolve does not refuse. Files that cannot be read are not compared. It fails only for
// a foreign header in an incremental job that copies its records.
// spec, src and searched are results of Explain; searched may be nil.
func (resolver *Resolver) CompareLayouts(ctx context.Context, spec plan.Plan, src source.Source, searched map[string]*history.Previous) error {
	previous := &previousExport{resolver: resolver, plan: spec, found: searched}
	for _, s := range spec.RowSinks() {
		if s.Records != nil {
			continue
		}

		x := previous.at(ctx, s)
		if x == nil || x.Relevance == history.Unrelated {
			continue
		}
		isReplaced := spec.Overwrite && x.Manifest.Key == spec.Vars[plan.VarKey]
		if isReplaced {
			continue
		}

		resolver.comparePartitions(ctx, spec, s, x)
		resolver.compareTypes(ctx, spec, s, x)
		isPassthrough := len(spec.Columns)+len(x.Manifest.Columns) == 0 && spec.Source.Traits().Files
		if isPassthrough && !strings.HasSuffix(x.Manifest.Artifacts[0].Name, pgp.Extension) {
			if err := resolver.compareHeaders(ctx, spec, src, x); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareTypes warns about the columns to which a declaration, a select list or a table gives another
// type than they have in earlier files with a schema.
func (resolver *Resolver) compareTypes(ctx context.Context, spec plan.Plan, s plan.Sink, x *history.Previous) {
	var d Diff
	was := map[string]string{}
	for _, c := range x.Manifest.Columns {
		was[c.Name] = c.Type
	}

	for _, c := range spec.OutputColumns() {
		if was[c.Name] != "" && was[c.Name] != c.Type && !onlyAddsFields(was[c.Name], c.Type) {
			d.Incompatible = append(d.Incompatible, Difference{Column: c.Name, From: was[c.Name], To: c.Type})
		}
	}

	w, err := resolver.Sinks.Writer(s)
	if _, text := w.(format.Text); err == nil && !text && !s.File && !d.isEmpty() && resolver.stillExists(ctx, x) {
		message.Warnf("mixed_files", "%s: %s", strings.Join(d.Lines(), "; "), mixedTypes).
			Log(resolver.Log, "previous_run", x.Manifest.Run, "destination", x.At.To)
	}
}

func (resolver *Resolver) stillExists(ctx context.Context, x *history.Previous) bool {
	store, file, err := resolver.firstFile(ctx, x)
	if err == nil {
		_, err = store.Stat(ctx, file)
	}
	return err == nil
}

func (resolver *Resolver) comparePartitions(ctx context.Context, spec plan.Plan, s plan.Sink, x *history.Previous) {
	pattern, err := spec.PartitionPattern(s)
	now, was := partitionNames(pattern), partitionNames(path.Dir(x.Manifest.Artifacts[0].Name))
	if err == nil && now != was && resolver.stillExists(ctx, x) {
		message.Warnf("mixed_files", "the partition columns differ from those of the previous export, so readers may fail or miss rows; use a new directory, or export the earlier keys again").
			AboutOutput().Log(resolver.Log, "now", now, "before", was, "previous_run", x.Manifest.Run, "destination", x.At.To)
	}
}

// partitionNames lists the names in a path of name=value directories.
func partitionNames(dir string) string {
	var names []string
	for segment := range strings.SplitSeq(dir, "/") {
		if name, _, ok := strings.Cut(segment, "="); ok {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ",")
}

// compareHeaders compares the header of a passthrough export with the start of an earlier file. It
// never logs the earlier file's text, which may be a row.
func (resolver *Resolver) compareHeaders(ctx context.Context, spec plan.Plan, src source.Source, x *history.Previous) error {
	options := spec.Source.EffectiveOptions()
	f, _ := resolver.Catalog.Format(spec.Source.Format, options) // the source has reported an invalid one
	dialect, ok := f.(format.Imitated)
	if !ok {
		return nil // the format has no header
	}
	f, _ = resolver.Catalog.Format(spec.Source.Format, dialect.Likewise(options))

	text, ok := f.(format.Text)
	head, err := src.Head(ctx) // the run reports the error
	if !ok || err != nil || len(head) == 0 {
		return nil
	}

	file, start, err := resolver.startOf(ctx, x, 2*int64(len(head))+64) // allows for other quoting
	if err != nil || len(start) == 0 || bytes.HasPrefix(start, head) {
		return nil
	}
	n, err := text.Head(start, true)
	if err == nil && text.SameHead(start[:n], head) {
		return nil
	}

	now, was := headerNames(f, head), headerNames(f, start[:n])
	isKnown := func(name string) bool { return slices.ContainsFunc(was, resembles(name)) }
	isForeign := len(was) > 0 && !slices.ContainsFunc(now, isKnown) && !hadOtherDelimiter(now, was, start[:n])
	if isForeign && spec.Incremental != nil && x.Relevance == history.Own {
		return outcome.Failf(outcome.Usage, nil, "the new files (%s) have none of the columns of the previous export: they have %s instead of %s; remove them, or export them with another job",
			outcome.Abbreviate(spec.Source.Only), outcome.Abbreviate(now), outcome.Abbreviate(was)).Because(cause.Columns)
	}

	message.Warnf("mixed_files", "the header differs from that of the previous export, and rows are copied unchanged, so readers that go by position will mix up the columns; "+
		"use --columns to fix their order").
		AboutOutput().Log(resolver.Log, "difference", headerDifference(f, options, head, start[:n]), "previous_file", file)
	return nil
}

// headerDifference says how a header differs from an earlier one. It quotes only the new one.
func headerDifference(f format.Format, options map[string]any, now, before []byte) string {
	is, was := headerNames(f, now), headerNames(f, before)
	if hadOtherDelimiter(is, was, before) {
		return fmt.Sprintf("the delimiter is now %q", cmp.Or(options["delimiter"], ","))
	}

	var parts []string
	added := slices.DeleteFunc(slices.Clone(is), func(name string) bool { return slices.Contains(was, name) })
	if len(added) > 0 {
		parts = append(parts, "new columns: "+outcome.Abbreviate(added))
	}
	if missing := len(was) - len(is) + len(added); missing > 0 {
		parts = append(parts, fmt.Sprintf("missing columns: %d", missing))
	}
	return cmp.Or(strings.Join(parts, "; "), "the order is now "+outcome.Abbreviate(is))
}

// headerNames returns the names in a header, or nil if it is invalid.
func headerNames(f format.Format, head []byte) (names []string) {
	if inferrer, ok := f.(format.Inferrer); ok {
		if sampler := inferrer.NewSampler(); sampler.AddHead(head) == nil {
			for _, c := range sampler.Columns() {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// firstFile locates a file of an export.
func (resolver *Resolver) firstFile(ctx context.Context, x *history.Previous) (stage.Store, string, error) {
	name := x.Manifest.Artifacts[0].Final()
	if err := stage.CheckRemovable(name); err != nil {
		return nil, "", err
	}
	store, err := resolver.Sinks.Files(ctx, x.At)
	return store, strings.TrimSuffix(x.At.To, "/") + "/" + name, err
}

// startOf returns up to size bytes of an export's first file, uncompressed.
func (resolver *Resolver) startOf(ctx context.Context, x *history.Previous, size int64) (file string, start []byte, err error) {
	store, file, err := resolver.firstFile(ctx, x)
	if err != nil {
		return file, nil, err
	}

	raw, err := store.Open(ctx, file, "", 0)
	if err != nil {
		return file, nil, err
	}
	defer raw.Close() // read-only

	plain, err := format.ByName.Of(x.Manifest.Artifacts[0].Name).NewReader(raw)
	if err != nil {
		return file, nil, err
	}
	defer plain.Close()

	start, err = io.ReadAll(io.LimitReader(plain, size))
	return file, start, err
}

// hadOtherDelimiter reports whether an earlier header has one name only because it is split by today's delimiter.
func hadOtherDelimiter(is, was []string, before []byte) bool {
	return len(is) > 1 && len(was) <= 1 && bytes.ContainsAny(before, ",;|\t")
}
