package position

import (
	"context"
	"errors"
	"path"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// prefixReader is an inventory that can find an earlier version of a file in the present one.
type prefixReader interface {
	// WasEmpty reports whether a file still begins with an earlier version that had no records.
	WasEmpty(ctx context.Context, p plan.Plan, earlier runstate.SourceFile) bool
}

// superseded returns the paths of the changed candidates whose recorded version had no records.
// Such files can be exported as new without repeating any rows.
//
// The position normally marks a version without records, but releases up to 0.4.0 did not. The
// start of the present file, or the commit that read the version, can then prove that it was empty.
func (j *Job) superseded(ctx context.Context, from Start, candidates []runstate.SourceFile) (paths []string, _ error) {
	policy := j.Plan.Incremental.OnChanged
	reader, canRead := j.Inventory().(prefixReader)

	unproven := map[version][]string{}
	for _, f := range candidates {
		old := from.At.Files[f.Path]
		changed := old.Digest != "" && digestOf(old) != f.Digest
		switch {
		case !changed || policy == plan.ChangedExport:
		// The answer would make no difference.
		case isMarkedEmpty(old):
			paths = append(paths, f.Path)
		case old.Bytes > sourcefiles.MaxEmptyBytes:
		// The recorded version is too large to count as empty.
		case canRead && reader.WasEmpty(ctx, j.Expanded(), old):
			paths = append(paths, f.Path)
		case policy != plan.ChangedSkip:
			// Search the commits below. With skip, that search would be repeated in every run.
			unproven[versionOf(old)] = append(unproven[versionOf(old)], f.Path)
		}
	}

	if len(unproven) == 0 || !from.own.holdsPosition() {
		return paths, nil
	}
	proven, err := from.own.committedAsEmpty(ctx, unproven)
	return append(paths, proven...), err
}

// committedAsEmpty returns the paths of the file versions in which a run has found no records.
// unproven maps each version in question to its paths. The commits are read from newest to oldest,
// and a version is deleted from unproven at the newest commit that has read it.
func (q sequence) committedAsEmpty(ctx context.Context, unproven map[version][]string) (paths []string, _ error) {
	// found has the files that were empty for the export being visited. That export may have read
	// only the rest of partly exported files, so they count only once the export before it turns out
	// to have left no such remainders.
	var found []string
	var export runstate.Token
	err := q.Key.Marks(ctx, 0, q.Mark.State().Begun.Slot+1, func(m *publish.Mark) bool {
		s := m.State()
		if s.Begun.Export() != export {
			if !leavesRemainders(s) {
				paths = append(paths, found...)
			}
			found = nil
			export = s.Begun.Export()
		}

		for v, empty := range versionsRead(s) {
			if empty {
				found = append(found, unproven[v]...)
			}
			delete(unproven, v)
		}
		return len(unproven)+len(found) > 0 // whether to read on
	})
	if errors.Is(err, publish.ErrMarkMissing) {
		return paths, nil // the commit that could confirm found is gone
	}
	return append(paths, found...), err
}

// leavesRemainders reports whether an export, given its last commit, may have left files only
// partly exported.
func leavesRemainders(last *runstate.State) bool {
	h := plan.HistoryOf(last.Begun)
	hasPartialFiles := h != nil && len(h.Partial) > 0
	return !last.Final() || hasPartialFiles
}

// version identifies a file's content, even after its directory has moved.
type version struct{ name, digest string }

func versionOf(f runstate.SourceFile) version { return version{path.Base(f.Path), f.Digest} }

// versionsRead returns the file versions that a commit has read. The value is true for a version
// that certainly had no records.
func versionsRead(s *runstate.State) map[version]bool {
	b, totals := s.Begun, s.Totals()
	if b.Position == nil {
		return nil
	}

	readNoRecords := s.Final() && totals.Rows+totals.Rejected+totals.Filtered == 0

	// The end of a compressed file's split is not known in advance, so use the end that its reader
	// found.
	endsAtStart := map[int]bool{}
	for _, r := range s.Staged() {
		if r.End && r.To == b.Splits[r.Split].From {
			endsAtStart[r.Split] = true
		}
	}

	hasData := map[string]bool{}
	for i, split := range b.Splits {
		empty := readNoRecords || split.To == split.From || endsAtStart[i]
		hasData[split.Part] = hasData[split.Part] || !empty
	}

	read := map[version]bool{}
	for _, f := range b.Position.Files {
		if data, ok := hasData[f.Path]; ok {
			read[versionOf(f)] = !data
		}
	}
	return read
}
