package blob

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// History reads what earlier runs left at a destination: its ID, and the files they published. Its
// functions take names relative to the destination and return the errors of a Bucket.
type History struct {
	URL, Backend string
	ID           string // see stage.Place

	Get    func(ctx context.Context, name string) ([]byte, error)
	Create func(ctx context.Context, name string, data []byte) error
	List   func(ctx context.Context, folder string) ([]string, error)
	Stat   func(ctx context.Context, name string) (Object, error)
	// Open reads one version of an object, or fails with stage.ErrChanged.
	Open func(ctx context.Context, name string, version Version) (io.ReadCloser, error)

	// IsUnused is Directory.IsUnused.
	IsUnused func(ctx context.Context) bool

	createdID bool     // OpenID has written the ID
	digests   sync.Map // so that each version is downloaded once
}

const tokenBytes = 16

// NewToken returns 128 random bits in hex.
func NewToken(random io.Reader) (string, error) {
	var b [tokenBytes]byte
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return "", fmt.Errorf("generate a random token: %w", err)
	}
	return hex.EncodeToString(b[:]), nil
}

// IsToken reports whether s has the form that NewToken returns.
func IsToken(s string) bool {
	return len(s) == 2*tokenBytes && strings.Trim(s, "0123456789abcdef") == ""
}

// OpenID returns the destination's ID. A missing ID is restored from the marks, whose names depend
// on it, and generated only if there are none. Of two processes that write one, the first wins.
func (h *History) OpenID(ctx context.Context, random io.Reader, at stage.Place, create bool) (id string, err error) {
	missing := fs.ErrNotExist
	mayBeNewMember := at.Under != "" && (create || at.Passive)
	if !mayBeNewMember || !h.IsUnused(ctx) {
		id, missing = h.ReadID(ctx)
		if !errors.Is(missing, fs.ErrNotExist) {
			return id, missing
		}

		// A table's own directories have no marks.
		if !at.Cleaned || !at.DataOnly {
			id, err = h.recoverID(ctx)
		}
	}
	if at.Passive {
		return id, err
	}

	if err == nil && id == "" {
		if !create && h.ID != "" { // unlike a volume, a bucket needs no ID to show that it is there
			return h.ID, nil
		}
		if !create {
			return "", missing
		}
		id, err = NewToken(random)
		if err == nil {
			id = cmp.Or(h.ID, stage.PortableID(id))
		}
	}
	if err != nil {
		return "", err
	}
	switch err := h.Create(ctx, stage.IDNote, []byte(id+"\n")); {
	case errors.Is(err, fs.ErrPermission) && !create:
		return id, nil // read-only credentials can work with the recovered ID
	case err != nil && !errors.Is(err, fs.ErrExist):
		return "", err
	case err == nil:
		h.createdID = true
	}

	if h.createdID && at.Cleaned { // nothing depends on whose ID is stored there
		return id, nil
	}
	return h.ReadID(objectcache.With(ctx, nil)) // a cached listing lacks the new ID
}

// CreatedID reports whether OpenID has written the ID, which shows that the destination is writable.
func (h *History) CreatedID() bool { return h.createdID }

// ReadID returns the stored ID.
func (h *History) ReadID(ctx context.Context) (string, error) {
	data, err := h.Get(ctx, stage.IDNote)
	if errors.Is(err, ErrArchived) && h.ID != "" { // it shares the lifecycle of the data
		return h.ID, nil
	}
	if err != nil {
		return "", err
	}
	if len(data) == 2*tokenBytes+1 && IsToken(string(data[:2*tokenBytes])) {
		return string(data[:2*tokenBytes]), nil
	}
	return "", fmt.Errorf("%s/%s is not a valid destination ID; restore it from a backup, or from the \"id\" field that `clinkctl journal show` prints", h.URL, stage.IDNote)
}

// recoverID returns the ID that the marks were written under, or "" if there are no marks.
func (h *History) recoverID(ctx context.Context) (string, error) {
	names, err := h.List(ctx, stage.Hidden)
	if err != nil {
		return "", err
	}
	identity, err := stage.RecoverIdentity(h.URL, stage.Marks(names), func(name string) ([]byte, error) { return h.Get(ctx, name) })
	if err != nil || identity == "" {
		return "", err
	}
	_, id, _ := strings.Cut(identity, ":")
	if !IsToken(id) || identity != (stage.Place{}).DirectoryIdentity(h.Backend, id) {
		return "", stage.Refuse(fmt.Errorf("%s is missing, and the commit records beside it belong to another destination (%s); restore it from a backup or export to another prefix", stage.IDNote, identity))
	}
	return id, nil
}

// Recorded returns the entries of a run's manifest for a single-file destination.
func (h *History) Recorded(ctx context.Context, run runstate.Token, name string) ([]stage.Recorded, error) {
	manifest, err := h.Get(ctx, runstate.ManifestName(run))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return stage.RecordedAs(manifest, name), nil
}

// marked is Recorded for a run that was interrupted before it wrote its manifest.
func (h *History) marked(ctx context.Context, run runstate.Token, name string) ([]stage.Recorded, error) {
	names, err := h.List(ctx, stage.Hidden)
	if err != nil {
		return nil, err
	}
	for _, note := range stage.Marks(names) {
		mark, err := h.Get(ctx, note)
		if err != nil {
			return nil, err
		}
		if by, files := stage.MarkedAs(mark, name); by == run {
			return files, nil
		}
	}
	return nil, nil
}

// Export returns an object's version and the run that published it. Both are empty unless the run
// named in the object's metadata, or else the last to publish that name, recorded its size and digest.
func (h *History) Export(ctx context.Context, name string) (Version, runstate.Token, error) {
	o, err := h.Stat(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return "", "", nil
	}
	run := o.run()
	if err == nil && run == "" { // it may have been copied without its metadata
		run, err = h.lastPublisher(ctx, name)
	}
	if err != nil || run == "" {
		return "", "", err
	}
	files, err := h.Recorded(ctx, run, name)
	if err == nil && len(files) == 0 {
		files, err = h.marked(ctx, run, name)
	}
	for _, f := range files {
		if f.Bytes != o.Size {
			continue
		}
		switch digest, err := h.digest(ctx, name, o.Version, f.Digest); {
		case errors.Is(err, stage.ErrChanged) && ctx.Err() == nil: // replaced since the Stat
			return h.Export(ctx, name)
		case errors.Is(err, ErrArchived) && o.run() != "": // unreadable, so the run ID and the size must do
			return o.Version, run, nil
		case err != nil || digest == f.Digest:
			return o.Version, run, err
		}
	}
	return "", "", err
}

// lastPublisher returns the latest run whose manifest lists a single file, or "".
func (h *History) lastPublisher(ctx context.Context, name string) (runstate.Token, error) {
	names, err := h.List(ctx, "")
	if err != nil {
		return "", err
	}
	for _, manifest := range slices.Backward(stage.Manifests(names, nil)) {
		run, _ := runstate.ParseManifestName(manifest) // Manifests has parsed it
		if files, err := h.Recorded(ctx, run, name); err != nil || len(files) > 0 {
			return run, err
		}
	}
	return "", nil
}

// run returns the run that an object's metadata names, or "".
func (o Object) run() runstate.Token {
	if run, err := runstate.ParseToken(o.Metadata[MetaRun]); err == nil {
		return run
	}
	return ""
}

// digest hashes an object with the algorithm of another digest.
func (h *History) digest(ctx context.Context, name string, version Version, like string) (string, error) {
	key := [...]string{name, string(version), like}
	if known, ok := h.digests.Load(key); ok {
		return known.(string), nil
	}
	verifier, err := runstate.Verifier(like)
	if err != nil {
		return "", err
	}
	r, err := h.Open(ctx, name, version)
	if err != nil {
		return "", err
	}
	_, err = io.Copy(verifier, r)
	if err := errors.Join(err, r.Close()); err != nil {
		return "", err
	}
	h.digests.Store(key, verifier.Digest())
	return verifier.Digest(), nil
}

// CheckFree returns an error if a run could not publish a single-file destination.
func (h *History) CheckFree(ctx context.Context, at stage.Place, run runstate.Token) error {
	if at.File == "" {
		return nil
	}
	where := h.URL + "/" + at.File
	switch _, err := h.Stat(ctx, at.File); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !at.Ours:
		return stage.Taken(where)
	}
	switch _, by, err := h.Export(ctx, at.File); {
	case err != nil:
		return err
	case by == "":
		return fmt.Errorf("%w: no manifest in %s matches the existing object %s; move the object and retry", stage.ErrForeign, h.URL, where)
	case by > run:
		return stage.Overtaken(where, by)
	}
	return nil
}
