package clientpool

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/batch"
)

// Memo holds the result of a request that is the same for all users of a client, such as a bucket's
// lifecycle rules. The zero value is empty. It is safe for concurrent use.
type Memo[T any] struct {
	mu    batch.Mutex
	known bool
	value T
}

// Get calls request until it has succeeded once.
func (m *Memo[T]) Get(ctx context.Context, request func() (T, error)) (_ T, err error) {
	defer m.mu.Lock(ctx)()
	if !m.known {
		m.value, err = request()
		m.known = err == nil
	}
	return m.value, err
}
