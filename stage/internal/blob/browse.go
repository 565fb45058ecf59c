package blob

import (
	"context"
	"strings"
)

// Subdirectories implements stage.Directory.
func (d *Destination) Subdirectories(ctx context.Context, dir, prefix string) ([]string, error) {
	parent := d.Dir.at.Key(strings.TrimPrefix(dir+"/", "/"))
	return query(ctx, d, nil, func() (dirs []string, err error) {
		err = d.Dir.objects.List(ctx, Query{Prefix: parent + prefix, Shallow: true}, func(o Object) error {
			if name, isDir := strings.CutSuffix(strings.TrimPrefix(o.Key, parent), "/"); isDir && name != "" {
				dirs = append(dirs, name)
			}
			return nil
		})
		if err == nil {
			d.Dir.preload(ctx, parent+prefix, len(dirs))
		}
		return dirs, err
	})
}
