package publish

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/concurrent"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// indexNote records that indexKeys has completed in a directory.
const indexNote = stage.Hidden + "/keys-indexed"

// indexKeys creates the missing claims for keys that a directory's marks and manifests show to be
// committed. The first release wrote no claims, and users may delete the hidden directory. The scan
// runs once per directory.
func indexKeys(ctx context.Context, sink stage.Sink) error {
	lister := features.Of(sink)
	if lister.Finder == nil || lister.Directory == nil {
		return nil
	}
	if _, err := sink.Note(ctx, indexNote); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	var marks, manifests []string
	err := concurrent.DoIf(features.CanOverlap(sink),
		func() (err error) {
			marks, err = lister.Finder.Marks(ctx)
			return ignoreUnsupported(err)
		},
		func() (err error) {
			manifests, err = lister.Manifests(ctx)
			return ignoreUnsupported(err)
		},
	)
	if err != nil || len(marks)+len(manifests) == 0 {
		return err
	}
	slices.Sort(marks)
	group, within := errgroup.WithContext(ctx)
	group.SetLimit(Width(sink))
	for _, name := range slices.Concat(marks, manifests) {
		group.Go(func() error {
			data, err := sink.Note(within, name)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			f := committedClaim(stage.FolderOf(sink.Identity()), name, data)
			if f == nil {
				return nil
			}
			q := sequence{key: f.Key, again: f.Again, sinks: []string{f.Identity}, home: sink}
			if _, exists := slices.BinarySearch(marks, q.name(0)); exists {
				return nil
			}
			return q.put(within, 0, f)
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return putJSON(ctx, sink, indexNote, struct{}{})
}

func ignoreUnsupported(err error) error {
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// committedClaim returns the claim that a mark or manifest implies for a directory, or nil. A
// damaged note is skipped: it is reported when its own key is used.
func committedClaim(directory, name string, data []byte) *fence {
	if m, err := readMark(name, data, nil); err == nil {
		for _, identity := range rowIdentities(m.state.Begun) {
			if stage.FolderOf(identity) == directory {
				return &fence{Format: fenceFormat, Run: m.Run, Key: m.Key, Again: m.Again, Identity: identity, Claim: &claim{To: rowDestinations(m.state.Begun)}}
			}
		}
	}
	m, err := ReadManifest(data)
	if err != nil || m.Key == "" || m.Rejects || len(m.Artifacts) == 0 {
		return nil
	}
	identity := stage.Place{File: m.SingleFile()}.Identity(directory)
	return &fence{Format: fenceFormat, Run: m.Run, Key: m.Key, Again: m.Again, Identity: identity, Claim: &claim{}}
}
