package export

import (
	"context"
	"errors"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/prepare/indexes"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/stage"
)

// migrateMirrors repeats the migrations of the run's tables at their mirrors. If a server refuses that,
// it asks for a copy of the table instead.
func (r *resolved) migrateMirrors(ctx context.Context) error {
	var mu sync.Mutex
	refused := request.CannotMigrate{}
	err := request.Each(ctx, r.tables, func(ctx context.Context, t *table) error {
		err := t.resolver.Migrate(ctx, t.compared)
		if !errors.Is(err, stage.ErrRefused) {
			return err
		}

		message.Warnf("copying_again", "copying the table again, because its mirror cannot repeat a migration").
			Log(t.Log, "error", err)
		mu.Lock()
		defer mu.Unlock()
		refused[t.Name] = true
		return nil
	})

	if err == nil && len(refused) > 0 {
		return refused
	}
	return err
}

// dropObsoleteIndexes keeps an index that the source has dropped from rejecting the run's rows.
func (r *resolved) dropObsoleteIndexes(ctx context.Context) {
	builder := indexes.Builder{Env: r.Env, Sinks: r.Sinks}
	_ = request.Each(ctx, r.tables, func(ctx context.Context, t *table) error {
		builder.DropObsolete(ctx, *t.Table)
		return nil
	})
}
