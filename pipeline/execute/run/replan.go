package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// replan lets a partly published export continue after its source was corrected, or after rejects
// were enabled in the requested plan. Such an export is a chain of runs, called links. If either
// change has happened, replan aborts ar, which begins a new link for the remainder, and reports
// true.
func (ar *Active) replan(ctx context.Context, settler *publish.Settler, requested plan.Plan) (bool, error) {
	runner := ar.runner
	b := *ar.State().Begun // a copy, which becomes the new link's first record
	p := ar.Plan

	inventory := source.InventoryOf(runner.Catalog.Sources())
	if inventory == nil {
		return false, nil
	}
	if err := settler.Survey(ctx); err != nil || ar.State().Decision != runstate.Undecided {
		return false, err
	}

	// The rejects sink is always the last one of a plan.
	addRejects := requested.Rejects() && !p.Rejects() && !p.Copied
	if addRejects {
		rejects := requested.Of(b.Export()).Sinks[len(requested.Sinks)-1]
		sink, err := runner.Sinks.Open(ctx, rejects.Place(), true)
		if err != nil {
			return false, err
		}
		b.Sinks = append(slices.Clip(b.Sinks), runstate.SinkID{To: rejects.To, Identity: sink.Identity(), Rejects: true})
		p.Sinks = append(slices.Clip(p.Sinks), rejects)
		p.MaxRejects = requested.MaxRejects
		if err := errors.Join(sinks.Probe(ctx, sink, b.Run), sink.Close()); err != nil {
			return false, err
		}
	}

	// Look at the export's files as they are now. Use one split per file, so that every committed
	// range lies within a split.
	whole := p
	whole.Subtasks = 1
	whole.Source.SplitBytes = 0
	whole.Vars = p.RunVars(b.Key, b.Export())
	for _, f := range inventory.Files(b.Source) {
		whole.Source.Only = append(whole.Source.Only, f.Path)
	}
	src, found, err := runner.Catalog.Sources().Find(ctx, whole)
	if err != nil {
		return false, nil // reopening the source reports the error with the right advice
	}

	sourceChanged := found.Digest != b.Fingerprint
	if !sourceChanged && !addRejects {
		return false, nil
	}
	if sourceChanged {
		if err := ar.rebase(ctx, &b, src); err != nil {
			return false, err
		}
		b.Source = found.Own
		b.Fingerprint = found.Digest
		b.Content = found.Content
	}

	// An incremental job records the corrected files as the exported ones.
	if b.Position != nil {
		b.Position = new(*b.Position)
		b.Position.Files = nil
		for _, f := range inventory.Files(found.Own) {
			b.Position.Files = append(b.Position.Files, f.SourceFile)
		}
		if err := inventory.Hash(ctx, p, b.Position.Files); err != nil {
			return false, err
		}
	}

	if b.Plan, err = json.Marshal(p); err != nil {
		return false, err
	}
	ar.replanned = &b
	return true, ar.abort(ctx, settler, "the remainder was re-planned")
}

// rebase gives b the splits of the changed source, provided that the committed ranges are intact.
func (ar *Active) rebase(ctx context.Context, b *runstate.Begun, src source.Source) (err error) {
	// Remember where the rows of each file began. Going backward leaves the start of its first
	// split.
	headers := map[string]int64{}
	for _, split := range slices.Backward(b.Splits) {
		headers[split.Part] = split.From
	}

	if b.Splits, err = src.Split(ctx); err != nil {
		return err
	}
	ranges, err := ar.committedRanges(ctx, b.Splits)
	if err != nil {
		return err
	}

	// Check each span, a contiguous stretch of committed ranges, against the changed source.
	done := runstate.MergeRanges(ranges)
	for i, span := range done {
		split := b.Splits[span.Split]
		if split.To != runstate.Unknown {
			done[i].End = span.To == split.To
		} else {
			done[i].End = false // the file may have grown, which only reading it shows
		}

		// The next n ranges make up this span.
		n := 0
		for n < len(ranges) && ranges[n].Split == span.Split && ranges[n].To <= span.To {
			n++
		}
		if split.From != headers[split.Part] || !sameRanges(ctx, src, span, ranges[:n]) {
			return fmt.Errorf("%w: %s %d to %d of %s are already published and now differ or have moved",
				source.ErrChanged, split.Units(), span.From, span.To, split.Part)
		}
		ranges = ranges[n:]
	}

	b.Chain = new(*b.Chain)
	b.Chain.Done = slices.DeleteFunc(done, func(r runstate.Range) bool { return r.From == r.To })
	return nil
}

// sameRanges reads span and reports whether the consecutive ranges that make it up still have their
// digests. An error counts as a difference.
func sameRanges(ctx context.Context, src source.Source, span runstate.Range, ranges []runstate.Range) bool {
	reader, err := src.Open(ctx, span)
	if err != nil {
		return false
	}
	defer reader.Close()

	var block source.Block
	at := span.From
	for _, r := range ranges {
		for at < r.To { // positions count either bytes or rows, so limit both
			if block, err = reader.Next(ctx, format.Limit{Bytes: r.To - at, Rows: r.To - at}, block); err != nil {
				return false
			}
			at = block.Step().To
		}
		if at != r.To || reader.Digest() != r.Digest {
			return false
		}
	}
	return true
}

// Remainder returns the unpublished parts of a partly published file, as splits. splits are the
// splits of src, one per file. It returns source.ErrChanged unless the published ranges are intact.
func Remainder(ctx context.Context, src source.Source, splits []runstate.Split, f plan.PartialFile) (rest []runstate.Split, _ error) {
	number := slices.IndexFunc(splits, func(s runstate.Split) bool { return s.Part == f.Path })
	if number < 0 {
		return nil, fmt.Errorf("%w: %s is partly published and now has no rows", source.ErrChanged, f.Path)
	}

	split, ranges := splits[number], slices.Clone(f.Done)
	for i := range ranges {
		ranges[i].Split = number
	}

	for _, span := range runstate.MergeRanges(ranges) {
		// The next n ranges make up this span.
		n := 0
		for n < len(ranges) && ranges[n].To <= span.To {
			n++
		}
		span.End = span.To == split.To
		if span.From < split.From || !sameRanges(ctx, src, span, ranges[:n]) {
			return nil, fmt.Errorf("%w: %s %d to %d of %s are already published and now differ or have moved",
				source.ErrChanged, split.Units(), span.From, span.To, split.Part)
		}

		// Keep the gap before the span, and continue with what follows the span.
		if span.From > split.From {
			before := split
			before.To = span.From
			rest = append(rest, before)
		}
		split.From = span.To
		ranges = ranges[n:]
	}

	if split.From != split.To {
		rest = append(rest, split)
	}
	return rest, nil
}
