package blob

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/concurrent"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Directory lists and describes the objects under a prefix. Names are relative to it.
type Directory struct {
	objects Objects
	at      Address
}

// NewDirectory returns the directory at an address in the bucket that objects accesses.
func NewDirectory(objects Objects, at Address) Directory { return Directory{objects, at} }

// List returns the sorted names of the objects and folders in a folder.
func (d Directory) List(ctx context.Context, folder string) ([]string, error) {
	return d.ListAfter(ctx, folder, "")
}

// ListAfter implements runstate.RangeLister.
func (d Directory) ListAfter(ctx context.Context, folder, after string) ([]string, error) {
	if folder != "" {
		folder = strings.TrimSuffix(folder, "/") + "/"
	}
	return d.entries(ctx, folder, "", after)
}

// entries returns the sorted names in a folder ("" or ending in "/") that start with prefix.
func (d Directory) entries(ctx context.Context, folder, prefix, after string) ([]string, error) {
	folder = d.at.Key(folder)
	q := Query{Prefix: folder + prefix, Shallow: true}
	if after != "" {
		q.From = folder + after
	}
	return d.names(ctx, folder, q)
}

// names returns the sorted results of a shallow query, without the key of their folder.
func (d Directory) names(ctx context.Context, folder string, q Query) (names []string, err error) {
	err = d.list(ctx, q, func(o Object) error {
		if name := strings.TrimSuffix(strings.TrimPrefix(o.Key, folder), "/"); name != "" {
			names = append(names, name)
		}
		return nil
	})
	slices.Sort(names)
	return slices.Compact(names), err
}

// Manifests returns a destination's manifests and forget notes. Outside the hidden directory, it lists
// only the names that start with prefix. id is "" if the destination has none.
func Manifests(ctx context.Context, d Directory, at stage.Place, id, prefix string) ([]string, error) {
	mayBeNewMember := at.Under != "" && id == ""
	if mayBeNewMember && d.IsUnused(ctx) {
		return nil, nil
	}

	var names, hidden []string
	err := concurrent.Do(
		func() (err error) {
			names, err = d.names(ctx, d.at.Key(""), Query{Prefix: d.at.Key("") + prefix, Shallow: true, recordsOnly: true})
			return err
		},
		func() (err error) {
			hidden, err = d.List(ctx, stage.Hidden)
			return err
		},
	)
	if err != nil {
		return nil, err
	}
	return stage.Manifests(names, hidden), nil
}

// Stat describes an object.
func (d Directory) Stat(ctx context.Context, name string) (Object, error) {
	return d.objects.Stat(ctx, d.at.Key(name))
}

// delete removes an object if it exists.
func (d Directory) delete(ctx context.Context, key string, match Version) error {
	if err := d.objects.Delete(ctx, key, match); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// directory stores small objects under a prefix: run state, or a sink's notes.
type directory struct {
	Directory
	env      Env
	settings Settings
	naming   Naming
	*client
	release func() error // of client
}

var _ runstate.RangeLister = (*directory)(nil)

// Create writes an object if it is absent. After a lost reply, the SDK's retry fails on the object
// that it created itself, so a token tells whose object it is.
func (d *directory) Create(ctx context.Context, name string, data []byte) error {
	token, err := NewToken(d.env.Random)
	if err != nil {
		return err
	}
	key := d.at.Key(name)
	if err = d.bucket.Put(ctx, key, Absent, data, map[string]string{metaToken: token}); err == nil {
		return nil
	}
	switch o, statErr := d.bucket.Stat(ctx, key); {
	case statErr != nil:
		return err
	case o.Metadata[metaToken] == token:
		return nil
	}
	return &fs.PathError{Op: "create", Path: d.at.url(key), Err: fs.ErrExist}
}

func (d *directory) Replace(ctx context.Context, name string, data []byte) error {
	return d.bucket.Put(ctx, d.at.Key(name), Any, data, nil)
}

func (d *directory) Get(ctx context.Context, name string) ([]byte, error) {
	body, err := d.bucket.Get(ctx, d.at.Key(name), Any, 0, -1)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(body)
	return data, errors.Join(err, body.Close())
}

// Expiry returns the age at which a lifecycle rule deletes run state, or 0. It serves a warning
// only, so rules that cannot be read count as none.
func (d *directory) Expiry(ctx context.Context) (time.Duration, string) {
	limits, _ := d.bucket.Limits(ctx, d.at, d.env.Now())
	return limits.Expiry, limits.ExpiryBy
}
