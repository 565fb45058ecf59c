package files

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// layoutRows is how many of a text file's records show its columns. Only JSON needs more than a header.
const layoutRows = 100

// Layouts returns the distinct lists of column names that the files have, or nil if there is only one file.
func (s *fileSource) Layouts(ctx context.Context) (layouts [][]string, err error) {
	files := s.withColumns()
	if len(files) < 2 {
		return nil, nil
	}

	read := func(f file) ([]columnar.Column, error) { return s.inferFile(ctx, f) }
	err = inOrder(s, files, read, func(_ int, columns []columnar.Column) error {
		var names []string
		for _, c := range columns {
			names = append(names, c.Name)
		}
		if names != nil && !slices.ContainsFunc(layouts, func(other []string) bool { return slices.Equal(names, other) }) {
			layouts = append(layouts, names)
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
