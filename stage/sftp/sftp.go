// Package sftp delivers files to SFTP servers and reads files from them.
//
// A file is uploaded under a temporary name in its destination directory, synced, and published by
// a rename. Receivers remove files as they arrive, so the server's reply to that rename is stored as
// a receipt. Receipts, commit records and manifests are in a records directory: the destination
// itself, which package namenode manages, or one at any file backend.
//
// For a server that cannot rename, a file waits in the records directory and is then uploaded under
// its final name.
//
// After a broken connection, requests are repeated on a new one. So is an upload that breaks in its
// first MiB; a later break fails the run. If a direct upload was interrupted, the next run compares
// the file on the server. A whole file counts as delivered, and the start of one is uploaded again.
// Another file stays, and a missing or unreadable one leaves the delivery in doubt.
//
// The server is probed before each run, and always by doctor. Runs probe only once a month if it
// forbids deleting, and once a day if the receiver collects temporary files. If it forbids renaming,
// a job with metadata_to tries the same probe file each time, so that at most one remains.
//
// Records in metadata_to are filed under the destination's path, without its host. The file
// sftp-account there names the host, port and user, so that another account cannot share them.
//
// The protocol is version 3 of draft-ietf-secsh-filexfer, with OpenSSH's fsync extension.
//
// # Evidence
//
// Only one rename of a temporary name can succeed, so a retry cannot deliver a file twice. After
// the rename, the directory is synced, and the note delivered-<digest> is stored as the receipt.
// Without a receipt, a file is staged while its temporary name exists. After that, it is published
// if the final name has its size and digest. With neither name, it is in doubt.
//
// With upload: direct, the note sending-<digest> is stored after the decision and before the
// upload. Without that note or a receipt, the file was never sent, so a lost spool file is rebuilt
// automatically.
package sftp

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/clientpool"
	"github.com/clinkctl/clinkctl/internal/connector/sshlogin"
	"github.com/clinkctl/clinkctl/internal/keepopen"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
	"github.com/clinkctl/clinkctl/stage/options"
)

const scheme = "sftp"

// Env is what the backend takes from its process.
type Env struct {
	Random io.Reader // must be cryptographically secure
	Sleep  func(ctx context.Context, d time.Duration) error
	Others []stage.Backend // for metadata_to
	// Around, which may be nil, wraps the stream of SFTP requests, for tests.
	Around func(requests io.WriteCloser) io.WriteCloser
}

type connector struct {
	Env
	pool     *clientpool.Pool[*client]
	probes   *clientpool.Pool[*probeResult]
	refusals *sync.Map // the latest refusal of each login
	secrets  *sshlogin.Secrets
}

// Backend returns the SFTP backend.
func Backend(env Env) stage.Backend { return newConnector(env).backend() }

func newConnector(env Env) connector {
	env.Random, env.Others = stage.Locked(env.Random), slices.Clone(env.Others)
	return connector{env, &clientpool.Pool[*client]{}, &clientpool.Pool[*probeResult]{}, &sync.Map{}, &sshlogin.Secrets{}}
}

func (c connector) backend() stage.Backend {
	return stage.Backend{
		Name: scheme, Scheme: scheme, Options: options.Known(knownOptions(), defaults()), Expand: c.expand, Store: c.store,
		NoSets:     "a receiver would have to watch for directories",
		Delivers:   true,
		Memory:     c.memory,
		MetadataTo: c.locateRecords,
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			s, err := c.open(ctx, at, create)
			if err != nil {
				return nil, fmt.Errorf("open destination %s: %w", at.To, err)
			}
			return s, nil
		},
		Diagnose: func(ctx context.Context, at stage.Place, _ *columnar.Schema) stage.Diagnosis {
			return c.diagnose(ctx, at)
		},
	}
}

func (c connector) memory(at stage.Place, writers int) (int64, error) {
	uploads := int64(writers) * (namenode.Kept + largePacket)
	if at.Reach["upload"] != uploadDirect {
		return uploads, nil
	}
	b, records, err := c.recordsPlace(at)
	if err != nil || b.Memory == nil {
		return uploads, err
	}
	return b.Memory(records, writers)
}

// session is a borrowed client with the settings of one place.
type session struct {
	*client
	settings
	release func() error
}

func (s session) Close() error { return s.release() }

// borrow returns a client, which connects on first use.
func (c connector) borrow(at stage.Place) (session, error) {
	s, err := readSettings(at.To, at.Reach)
	if err != nil {
		return session{}, stage.Refuse(err)
	}
	s.Secrets = c.secrets
	shared, release, err := c.pool.Get(at, s.at.account(), func() (*client, func() error, error) {
		created := &client{login: s.login, env: c.Env, refusals: c.refusals}
		return created, created.disconnect, nil
	})
	return session{shared, s, release}, err
}

// borrowForSink is borrow, but the destinations of one export share a login if they have the same
// account and options, even if they are not open at the same time.
func (c connector) borrowForSink(ctx context.Context, at stage.Place) (session, error) {
	scope := keepopen.From(ctx)
	if scope == nil {
		return c.borrow(at)
	}

	// The pool shares a client among the places that have the same root.
	inScope := stage.Place{To: at.To, Reach: at.Reach, Under: fmt.Sprintf("scope %p", scope)}
	kept, err := c.borrow(inScope)
	if err != nil {
		return session{}, err
	}
	scope.Defer(func() { _ = kept.Close() }) // disconnecting cannot fail

	return c.borrow(inScope)
}
