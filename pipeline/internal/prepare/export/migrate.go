package export

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/stage"
)

// migrateMirrors repeats the migrations of the run's tables at their mirrors. If a server refuses that,
// it asks for a copy of the table instead.
func (r *resolved) migrateMirrors(ctx context.Context) error {
	refused := make(chan string, len(r.tables))
	err := request.Each(ctx, r.tables, func(ctx context.Context, t *table) error {
		err := t.resolver.Migrate(ctx, t.compared)
		if !errors.Is(err, stage.ErrRefused) || t.Copied {
			return err
		}

		t.Log.Warn("copying the table again, because its mirror cannot repeat a migration", "error", err)
		refused <- t.Name
		return nil
	})
	close(refused)

	var stale request.NeedCopies
	for name := range refused {
		stale = append(stale, name)
	}
	if err == nil && len(stale) > 0 {
		return stale
	}
	return err
}
