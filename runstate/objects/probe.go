package objects

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/concurrent"
	"github.com/clinkctl/clinkctl/internal/message"
)

// ErrRefused means that the object store lacks something that run state depends on.
var ErrRefused = errors.New("this object store cannot hold run state")

// expiring is a store whose objects may be deleted by a lifecycle rule.
type expiring interface {
	// Expiry returns the age at which objects are deleted and the rule that deletes them. The age is
	// zero if no such rule is known.
	Expiry(ctx context.Context) (age time.Duration, rule string)
}

// Probe checks, on the named object, that the store has put-if-absent, which fences journals, lists
// what was written, and allows overwrites, which heartbeats need. Otherwise it returns ErrRefused.
func (f *FS) Probe(name string) error {
	ctx := background()
	if err := f.store.Create(ctx, name, []byte(probeContent)); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	err := concurrent.Do(
		func() error { return f.probeCondition(ctx, name) },
		func() error { return f.probeListing(ctx, name) },
		func() error {
			f.warnOfExpiry(ctx)
			return nil
		},
	)
	if err != nil {
		return err
	}
	return f.probeOverwrite(ctx, name)
}

const probeContent = "probe 1\n"

func (f *FS) probeCondition(ctx context.Context, name string) error {
	unconditional := fmt.Errorf("%w: it does not enforce conditional writes (If-None-Match); use a local state directory or another store", ErrRefused)
	switch err := f.store.Create(ctx, name, []byte("probe 2\n")); {
	case err == nil:
		return unconditional
	case !errors.Is(err, fs.ErrExist):
		return err
	}
	switch data, err := f.store.Get(ctx, name); {
	case err != nil:
		return err
	case string(data) != probeContent:
		return unconditional
	}
	return nil
}

func (f *FS) probeListing(ctx context.Context, name string) error {
	dir, base := path.Split(name)
	switch names, err := f.store.List(ctx, strings.TrimSuffix(dir, "/")); {
	case err != nil:
		return err
	case !slices.Contains(names, base):
		return fmt.Errorf("%w: it does not list an object that was just written; use a prefix without special characters, or another store", ErrRefused)
	}
	return nil
}

func (f *FS) probeOverwrite(ctx context.Context, name string) error {
	switch err := f.store.Replace(ctx, name, []byte(probeContent)); {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: it denies overwrites, which heartbeats need; exempt the state prefix from any policy that requires conditional writes, or use another state location: %w", ErrRefused, err)
	case err != nil:
		return err
	}
	return nil
}

func (f *FS) warnOfExpiry(ctx context.Context) {
	if store, ok := f.store.(expiring); ok {
		if age, rule := store.Expiry(ctx); age > 0 {
			message.Warnf("lifecycle", "run state expires: older runs cannot be resumed, and exports without a key may be repeated; keep the state outside the lifecycle rule").
				Log(f.env.Log, "after", age, "rule", rule)
		}
	}
}
