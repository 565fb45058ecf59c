package files

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// layoutRows is how many of a text file's records show its columns. Only JSON needs more than a header.
const layoutRows = 100

// Layouts implements source.LayoutLister.
func (s *fileSource) Layouts(ctx context.Context) (layouts []source.Layout, err error) {
	// Of the files that follow each other with the same header, only the first is read.
	var firsts []file
	var counts []int
	for _, f := range s.withColumns() {
		if last := len(firsts) - 1; last >= 0 && f.Head > len(format.BOM) && sameStart(f, firsts[last]) {
			counts[last]++
		} else {
			firsts = append(firsts, f)
			counts = append(counts, 1)
		}
	}

	read := func(f file) ([]columnar.Column, error) { return s.inferFile(ctx, f) }
	err = inOrder(s, firsts, read, func(i int, columns []columnar.Column) error {
		var names []string
		for _, c := range columns {
			names = append(names, c.Name)
		}

		if at := slices.IndexFunc(layouts, func(l source.Layout) bool { return slices.Equal(names, l.Names) }); at >= 0 {
			layouts[at].Count += counts[i]
		} else if names != nil {
			layouts = append(layouts, source.Layout{Names: names, File: firsts[i].Path, Count: counts[i]})
		}
		return nil
	})
	return layouts, err
}

func (t text) inferFile(ctx context.Context, f file) ([]columnar.Column, error) {
	inferrer, ok := t.format.(format.Inferrer)
	if !ok {
		return nil, nil
	}

	sampler := inferrer.NewSampler()
	if _, err := t.sample(ctx, f, sampler, layoutRows); err != nil {
		return nil, err
	}
	return sampler.Columns(), nil
}
