package files

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

// Supersede moves aside the copies without records whose name the server offers again, so that Fetch
// downloads the later file. It returns their new locations. The caller must hold the lock of LockCopies.
func (s Sources) Supersede(ctx context.Context, p plan.Plan) (kept []string, _ error) {
	err := s.changeCopies(ctx, p, func(copies sourcefiles.Copies) error {
		names, err := listUnopened(ctx, copies, p)
		if err != nil {
			return err
		}
		names = slices.DeleteFunc(names, func(name string) bool { return !s.isEmptyCopy(ctx, p, copies, name) })
		names, err = s.offered(ctx, p, names)
		if err != nil {
			return err
		}
		for _, name := range names {
			at, err := keepByContent(ctx, copies, name)
			if err != nil {
				return err
			}
			kept = append(kept, at)
		}
		return nil
	})
	return kept, err
}

// isEmptyCopy reports whether a file, or each data file of an archive, has no records.
func (s Sources) isEmptyCopy(ctx context.Context, p plan.Plan, copies sourcefiles.Copies, name string) bool {
	entries, _, err := openArchives(ctx, &sourcefiles.Archives{Store: copies}, p, []string{name})
	if err != nil { // reading the source reports it
		return false
	}
	p.Source.Only = entries
	src, _, err := s.Find(ctx, p)
	if err != nil {
		return false
	}
	_, all := src.(*fileSource).Empty()
	return all
}

// offered returns those names under which the server has a file that is ready for download.
func (s Sources) offered(ctx context.Context, p plan.Plan, names []string) (ready []string, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	server, err := s.Stores(ctx, p.Source.Place())
	if err != nil {
		return nil, err
	}
	if closer, ok := server.(io.Closer); ok {
		defer closer.Close() // it has only read
	}
	for _, name := range names {
		o, err := server.Stat(ctx, name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if err == nil && s.isReady(p, o) {
			ready = append(ready, name)
		}
	}
	return ready, nil
}

// keepByContent does not delete the copy, because its only line could be a record after all.
func keepByContent(ctx context.Context, copies sourcefiles.Copies, name string) (string, error) {
	o, err := copies.Stat(ctx, name)
	if err != nil {
		return "", err
	}
	digest, err := hashFile(ctx, copies, describe(o))
	if err != nil {
		return "", err
	}
	return copies.KeepEmpty(name, digest)
}
