package run

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Remainder returns the splits of a partial file that have not been published. splits are those of src,
// one per file. It returns source.ErrChanged unless the published ranges are intact.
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
		n := 0
		for n < len(ranges) && ranges[n].To <= span.To {
			n++
		}
		if span.End = span.To == split.To; span.From < split.From || !sameRanges(ctx, src, span, ranges[:n]) {
			return nil, fmt.Errorf("%w: %s %d to %d of %s are already published and now differ or have moved", source.ErrChanged, split.Units(), span.From, span.To, split.Part)
		}
		if before := split; span.From > split.From {
			before.To = span.From
			rest = append(rest, before)
		}
		split.From, ranges = span.To, ranges[n:]
	}
	if split.From != split.To {
		rest = append(rest, split)
	}
	return rest, nil
}
