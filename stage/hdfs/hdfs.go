// Package hdfs is the backend of HDFS over its native protocol, with the client of github.com/colinmarc/hdfs. What is done
// with it is in package namenode.
package hdfs

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/clientpool"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
	"github.com/clinkctl/clinkctl/stage/options"
)

// scheme begins the addresses of this backend, and is its name.
const scheme = "hdfs"

// Env is what the backend takes from its process.
type Env struct {
	Random io.Reader // must give bytes that nobody else gets
	Sleep  func(ctx context.Context, d time.Duration) error
	// Call, which may be nil, is called before every call of a NameNode with its name, for tests. Its error is that of the call.
	Call func(method string) error

	servers *retry.Servers // set by Backend
}

// Backend is HDFS over its native protocol as a backend.
func Backend(env Env) stage.Backend {
	env.Random = stage.Locked(env.Random)
	env.servers = &retry.Servers{}
	pool := &clientpool.Pool[*client]{}
	return stage.Backend{
		Name: scheme, Scheme: scheme, Options: options.Known(knownOptions(), defaults()), Expand: expand, Memory: memory, Keeps: namenode.NoReplace,
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			s, err := open(ctx, pool, env, at, create)
			if err != nil {
				return nil, fmt.Errorf("open destination %s: %w", at.To, err)
			}
			return s, nil
		},
		Store: func(_ context.Context, at stage.Place) (stage.Store, error) {
			c, err := borrow(pool, env, at)
			if err != nil {
				return nil, stage.Refuse(err)
			}
			return &namenode.Store{Client: c, Prefix: c.at.Server(), Tries: c.retries, Sleep: env.Sleep}, nil
		},
	}
}

func open(ctx context.Context, pool *clientpool.Pool[*client], env Env, at stage.Place, create bool) (stage.Sink, error) {
	c, err := borrow(pool, env, at)
	if err != nil {
		return nil, stage.Refuse(err) // nobody was asked yet
	}
	return namenode.Open(ctx, namenode.Options{Backend: scheme, At: at.To, As: at.File, Dir: c.dir, Client: c,
		Random: env.Random, Sleep: env.Sleep, Block: c.block, Checksum: c.checksum, Retries: c.retries, Set: at.Set, Passive: at.Passive, Cleaned: at.Cleaned, ID: at.ID, Run: at.Run,
		Member: at.Under != ""}, create)
}

// buffered is what the library has in packets of an upload, at most.
const buffered = 8 << 20

// memory is the most that buffers take.
func memory(at stage.Place, subtasks int) (int64, error) {
	_, err := settingsOf(at)
	return int64(subtasks) * (namenode.Kept + buffered), err
}
