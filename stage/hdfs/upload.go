package hdfs

import (
	"context"
	"errors"
	"fmt"
	"time"

	colinmarc "github.com/colinmarc/hdfs/v2"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// upload is a file that is being written. It has a session of its own, which keeps the file's lease, and which is thrown away
// with it.
type upload struct {
	client  *client
	session *session
	ctx     context.Context
	stop    func() bool
	name    string
	file    *colinmarc.FileWriter
	begun   bool  // it has a block
	written int64 // bytes
	failed  bool
}

// Create begins a new file in a folder that exists.
func (c *client) Create(ctx context.Context, name string) (namenode.Upload, error) {
	u := &upload{client: c, ctx: ctx, name: name}
	err := c.call(ctx, "create", name, func(s *session) error {
		defaults, err := s.ServerDefaults()
		if err != nil {
			return err
		}
		replication := defaults.Replication
		if c.replication != 0 {
			replication = c.replication
		}
		mode, err := c.fileMode(s, name)
		if err != nil {
			return err
		}
		own, err := c.take(ctx)
		if err != nil {
			return err
		}
		if u.file, err = own.CreateFile(name, replication, c.block, mode); err != nil {
			own.end()
			return err
		}
		u.session, u.stop = own, context.AfterFunc(ctx, own.guard.end)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return u, nil
}

// Write writes. Of no bytes the library is not told: it would begin a block that never ends.
func (u *upload) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if err := u.begin(); err != nil {
		u.failed = true
		return 0, err
	}
	err := u.file.SetDeadline(time.Now().Add(u.client.timeout))
	n := 0
	if err == nil {
		n, err = u.writeSynced(p)
	}
	if err == nil {
		err = u.file.SetDeadline(time.Time{}) // whoever writes may take his time
	}
	if err != nil {
		u.failed = true
		return n, fmt.Errorf("write %s: %w", u.name, sort(u.ctx, err))
	}
	return n, nil
}

// writeSynced writes p, and has the DataNodes sync each block that it fills. The library syncs only the
// current block, and leaves that with the next byte.
func (u *upload) writeSynced(p []byte) (total int, _ error) {
	for len(p) > 0 {
		room := u.client.block - u.written%u.client.block
		n, err := u.file.Write(p[:min(room, int64(len(p)))])
		if err == nil && int64(n) == room {
			err = u.file.Sync()
		}

		total += n
		u.written += int64(n)
		if err != nil {
			return total, err
		}
		p = p[n:]
	}
	return total, nil
}

// begin asks the NameNode for the DataNodes of the first block, and again where there are none at the moment.
func (u *upload) begin() error {
	if u.begun {
		return nil
	}
	later := func(err error) bool {
		said, ok := errors.AsType[namenode.Exception](err)
		return ok && said.Passing()
	}
	err := u.client.again(u.ctx, "add a block to", u.name, later, func() error {
		if u.client.env.Call != nil {
			if err := u.client.env.Call("addBlock"); err != nil {
				return err
			}
		}
		_, err := u.file.Write(nil)
		return sort(u.ctx, err)
	})
	u.begun = err == nil
	return err
}

// poll is the pause before a file that is not complete yet is looked at again.
const poll = 5 * time.Millisecond

// Finish ends the file. Where the DataNodes have all of it and have not told the NameNode yet, it is asked again; after any
// other failure nothing is, since a file can be closed then with bytes that nobody has acknowledged.
func (u *upload) Finish(ctx context.Context) error {
	if u.failed {
		return fmt.Errorf("write %s: an earlier write failed", u.name)
	}
	stop := context.AfterFunc(ctx, u.session.guard.end)
	defer stop()
	defer u.GiveUp()
	end := time.Now().Add(u.client.timeout)
	err := retry.Policy{
		Backoff:   retry.Constant(poll),
		Timeout:   u.client.timeout,
		Retryable: func(err error) bool { return errors.Is(err, colinmarc.ErrReplicating) },
		Sleep:     u.client.env.Sleep,
	}.Do(ctx, func() error {
		if err := u.file.SetDeadline(end); err != nil {
			return err
		}
		if err := u.file.Sync(); err != nil {
			return err
		}
		return u.file.Close()
	})
	if err != nil {
		u.failed = true
		return fmt.Errorf("write %s: %w", u.name, sort(ctx, err))
	}
	return nil
}

// GiveUp cuts the connections. The file stays open until it is removed, or its lease ends.
func (u *upload) GiveUp() {
	u.stop()
	u.session.end()
}
