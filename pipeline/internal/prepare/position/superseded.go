package position

import (
	"context"
	"errors"
	"path"

	"github.com/clinkctl/clinkctl/pipeline/internal/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// prefixReader is an inventory that can find an earlier version of a file in the present one.
type prefixReader interface {
	WasEmpty(ctx context.Context, p plan.Plan, earlier runstate.SourceFile) bool
}

// superseded returns the paths of the changed files whose recorded version had no records. Releases
// up to 0.4.0 did not mark those, so the file's start or the commit that read it can also prove that.
func (j *Job) superseded(ctx context.Context, from Start, candidates []runstate.SourceFile) (paths []string, _ error) {
	policy := j.Plan.Incremental.OnChanged
	reader, canRead := j.Inventory().(prefixReader)
	unproven := map[version][]string{}
	for _, f := range candidates {
		old := from.At.Files[f.Path]
		changed := old.Digest != "" && digestOf(old) != f.Digest
		switch {
		case !changed || policy == plan.ChangedExport:
		case isMarkedEmpty(old):
			paths = append(paths, f.Path)
		case old.Bytes > sourcefiles.MaxEmptyBytes:
		case canRead && reader.WasEmpty(ctx, j.Expanded(), old):
			paths = append(paths, f.Path)
		case policy != plan.ChangedSkip:
			unproven[versionOf(old)] = append(unproven[versionOf(old)], f.Path)
		}
	}
	if len(unproven) == 0 || !from.own.holdsPosition() {
		return paths, nil
	}
	proven, err := from.own.committedAsEmpty(ctx, unproven)
	return append(paths, proven...), err
}

// committedAsEmpty returns the paths of those versions in which a run has found no records. It reads
// the commits back to the last that has read each of them.
func (q sequence) committedAsEmpty(ctx context.Context, unproven map[version][]string) (paths []string, _ error) {
	var found []string // by the current export, which may have read only their remainders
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
		return len(unproven)+len(found) > 0
	})
	if errors.Is(err, publish.ErrMarkMissing) {
		return paths, nil
	}
	return append(paths, found...), err
}

func leavesRemainders(last *runstate.State) bool {
	h := plan.HistoryOf(last.Begun)
	hasPartialFiles := h != nil && len(h.Partial) > 0
	return !last.Final() || hasPartialFiles
}

// version identifies a file's content, even after its directory has moved.
type version struct{ name, digest string }

func versionOf(f runstate.SourceFile) version { return version{path.Base(f.Path), f.Digest} }

// versionsRead returns the files that a commit has read, each with whether it certainly had no records.
func versionsRead(s *runstate.State) map[version]bool {
	b, totals := s.Begun, s.Totals()
	if b.Position == nil {
		return nil
	}
	readNoRecords := s.Final() && totals.Rows+totals.Rejected+totals.Filtered == 0
	endsAtStart := map[int]bool{} // the splits of compressed files end where their reader found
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
