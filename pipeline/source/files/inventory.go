package files

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Files implements source.Inventory.
func (Sources) Files(own json.RawMessage) (files []source.File) {
	all, err := decodePrint(own)
	if err != nil {
		return nil // another connector's fingerprint
	}
	files = slices.Grow(files, len(all.Files))
	for i, f := range all.Files {
		one := print{Files: all.Files[i : i+1]}
		files = append(files, source.File{SourceFile: describe(f.Object), Content: one.digest(false), Ends: [2]string{f.First, f.Last}})
	}
	return files
}

func describe(o stage.Object) runstate.SourceFile {
	f := runstate.SourceFile{Path: o.Path, Bytes: o.Size, ModTime: o.ModTime.UTC(), Version: o.Version}
	if !o.Change.IsZero() {
		f.Change = o.Change.UnixNano()
	}
	return f
}

// List implements source.Inventory.
func (s Sources) List(ctx context.Context, p plan.Plan) ([]source.File, error) {
	defer stall.Wait(ctx, "list source", p.Source.Path)()
	store, err := s.store(ctx, p)
	if err != nil {
		return nil, err
	}
	names, err := list(ctx, store, p)
	if err != nil {
		return nil, err
	}
	files := make([]source.File, len(names))
	listed := features.StatAll(ctx, store.Store, names)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentReads)
	for i, name := range names {
		if o, ok := listed[name]; ok {
			files[i].SourceFile = describe(o)
			continue
		}
		group.Go(func() error {
			o, err := store.Stat(ctx, name)
			stall.From(ctx).Advance()
			if err == nil {
				files[i].SourceFile = describe(o)
			} else if !errors.Is(err, fs.ErrNotExist) { // archived since the listing
				return fmt.Errorf("source %s: %w", name, err)
			} else if sourcefiles.IsEntry(name) { // the listing has read its archive
				return store.CheckWithdrawn(ctx, name, names, nil)
			}
			return nil
		})
	}
	err = group.Wait()
	return slices.DeleteFunc(files, func(f source.File) bool { return f.Path == "" }), err
}

// Hash implements source.Inventory.
func (s Sources) Hash(ctx context.Context, p plan.Plan, files []runstate.SourceFile) error {
	defer stall.Wait(ctx, "read source", p.Source.Path)()
	store, err := s.store(ctx, p)
	if err != nil {
		return err
	}
	if remote.ScannerOf(ctx) == nil { // on a cluster, other processes read the files
		store.UseSpool(ctx)
	}

	src := &fileSource{store: store, plan: p, cache: newCache()}
	for _, f := range files {
		src.print.Files = append(src.print.Files, file{Object: stage.Object{Path: f.Path, Size: f.Bytes, Version: f.Version}})
	}
	whole := func(f file) (bool, int64) { return true, f.Size }
	return inGroups(ctx, src, stepHash, src.print.Files, whole, func(g group, digests []string) error {
		for i, digest := range digests {
			files[g.offset+i].Digest = digest
		}
		return nil
	})
}

func (s *fileSource) hashGroup(ctx context.Context, files []file) (digests []string, err error) {
	paths := s.paths()
	hash := func(f file) (string, error) {
		digest, err := s.hash(ctx, f)
		return digest, s.store.CheckWithdrawn(ctx, f.Path, paths, err)
	}
	err = inOrder(s, files, hash, func(_ int, digest string) error {
		digests = append(digests, digest)
		return nil
	})
	return digests, err
}

// hash returns the digest of a file's listed version.
func (s *fileSource) hash(ctx context.Context, f file) (string, error) {
	spool, keep := s.store.Spool().Writer(describe(f.Object))

	// A peek takes fewer requests. It refuses more, such as an HDFS file that is open, so its failure is not final.
	if s.isRemote(f.Path) && 0 < f.Size && f.Size <= peekWholeBytes {
		now, ends, err := s.peek(ctx, f.Path, f.Size)
		if err == nil && now.Version == f.Version && now.Size == f.Size && ends.isWhole() {
			_, _ = spool.Write(ends.start) // cannot fail
			keep()
			return runstate.DigestOf(ends.start), nil
		}
	}

	digest, err := sourcefiles.Hash(ctx, spool, s.store, describe(f.Object))
	if err == nil && f.Size > 0 {
		keep()
		s.store.NoteReadWhole(ctx, f.Path)
	}
	return digest, err
}

func hashFile(ctx context.Context, store stage.Store, f runstate.SourceFile) (string, error) {
	return sourcefiles.Hash(ctx, io.Discard, store, f)
}
