package sourcefiles

import (
	"context"
	"reflect"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/stage"
)

type sharedStoreKey struct{}

type sharedStore struct {
	mu    batch.Mutex
	at    stage.Place
	store *Archives
}

// WithSharedStore returns a context in which listing, hashing and opening a source use one store,
// and so one login and its connections.
func WithSharedStore(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedStoreKey{}, &sharedStore{})
}

// OpenStore calls open, unless the context already has a store for that place.
func OpenStore(ctx context.Context, at stage.Place, open func() (*Archives, error)) (*Archives, error) {
	shared, ok := ctx.Value(sharedStoreKey{}).(*sharedStore)
	if !ok {
		return open()
	}

	defer shared.mu.Lock(ctx)()
	if shared.store == nil || !reflect.DeepEqual(shared.at, at) {
		store, err := open()
		if err != nil {
			return nil, err
		}
		shared.at, shared.store = at, store
	}
	return shared.store, nil
}
