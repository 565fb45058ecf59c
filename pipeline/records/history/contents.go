package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Contents is what a directory, table or topic has before a run adds to it.
type Contents struct {
	Sink     plan.Sink
	Identity string // "" if clinkctl has never written there

	// HasRows counts any row of a table that can be read. Elsewhere, it counts only those of Exports.
	HasRows bool

	Exports []*publish.Manifest // of the runs whose rows are still there, oldest first
	Spent   []*publish.Manifest // of the runs that had no rows, or whose rows are gone
}

// ReadContents looks into a destination, and modifies nothing. One that does not exist is empty. The
// known commits count even if their manifests are gone.
func (scanner *Scanner) ReadContents(ctx context.Context, s plan.Sink, known []*runstate.State) (Contents, error) {
	c := Contents{Sink: s}
	hasRows, isCertain, err := scanner.findRows(ctx, s)
	if err != nil || isCertain && !hasRows {
		return c, err
	}

	ledger, err := scanner.OpenLedger(ctx, []plan.Sink{s}, true)
	defer ledger.Release()
	if err != nil {
		return c, err
	}

	if len(ledger.Open) > 0 {
		c.Identity = ledger.Open[0].Identity()
		if err := ledger.addExports(ctx, &c, known); err != nil {
			return c, outcome.DestinationFailure(s.To, err)
		}
	}
	c.HasRows = hasRows || len(c.Exports) > 0
	return c, nil
}

// findRows asks a table whether it has rows. isCertain is false for another kind of destination, and for
// a table that the user may not read.
func (scanner *Scanner) findRows(ctx context.Context, s plan.Sink) (hasRows, isCertain bool, _ error) {
	backend, err := scanner.Catalog.Backend(s.To)
	finder, ok := backend.Tables.(features.RowFinder)
	if err != nil || !ok {
		return false, false, nil // opening the sink reports the error
	}

	hasRows, err = finder.TableHasRows(ctx, s.Place())
	if errors.Is(err, stage.ErrUnverifiable) {
		return false, false, nil
	}
	if err != nil {
		return false, false, outcome.DestinationFailure(s.To, fmt.Errorf("check whether the table has rows: %w", err))
	}
	return hasRows, true, nil
}

// addExports fills in the exports at the ledger's only sink. Of a table, it has only the latest.
func (l *Ledger) addExports(ctx context.Context, c *Contents, known []*runstate.State) (err error) {
	var manifests []*publish.Manifest
	if c.Sink.Records == nil {
		manifests, err = l.Manifests(ctx, c.Sink)
		if err != nil {
			return err
		}
	} else {
		for m, err := range l.ExportsAfter(ctx, 0, "") {
			if err != nil {
				return err
			}
			manifests = append(manifests, m)
		}
	}

	for _, s := range known {
		i := SinkIndex(s.Begun, l.Open[0])
		if i < 0 || slices.ContainsFunc(manifests, func(m *publish.Manifest) bool { return m.Run == s.Begun.Run }) {
			continue
		}
		m, err := publish.ExpectedManifest(s, i)
		if err != nil {
			return err
		}
		if l.hasOutput(ctx, m) {
			manifests = append(manifests, m)
		}
	}
	slices.SortFunc(manifests, func(a, b *publish.Manifest) int { return cmp.Compare(a.Run, b.Run) })

	for _, m := range manifests {
		switch {
		case m.Rejects || len(m.Tables) > 0 || m.SingleFile() != "": // other destinations share the directory
		case l.hasOutput(ctx, m):
			c.Exports = append(c.Exports, m)
		default:
			c.Spent = append(c.Spent, m)
		}
	}

	return nil
}

// hasOutput reports whether the ledger's only sink may have any of the rows that a manifest lists.
func (l *Ledger) hasOutput(ctx context.Context, m *publish.Manifest) bool {
	if m.Rows == 0 || len(m.Artifacts) == 0 {
		return false
	}

	if l.Plans[0].Records != nil {
		has, err := l.Has(ctx, 0, m.Run)
		return has || err != nil
	}

	files := l.Open[0].Directory
	if files == nil {
		return true
	}
	return slices.ContainsFunc(m.Artifacts, func(a publish.ManifestArtifact) bool {
		_, err := files.File(ctx, a.Final())
		return !errors.Is(err, fs.ErrNotExist) // no other error proves that the file is gone
	})
}

// PlainKey returns the sequence of commits that plain exports share at the ledger's sinks. Two runs that
// have both found a destination empty, or that replace one file, thus compete for one slot, whatever
// their jobs and states.
//
// The name includes the sinks, so that its claims never stop a job that shares only some of them. It
// also includes the patterns of a job of many tables, so that other tables can be loaded meanwhile.
func (l *Ledger) PlainKey(p plan.Plan) publish.Key {
	var identities []string
	for _, sink := range l.Open {
		identities = append(identities, sink.Identity())
	}
	slices.Sort(identities)

	id := fmt.Appendf(nil, "%q %q %q", identities, p.Source.Tables, p.Source.ExcludeTables)
	return l.Key(plainPrefix+runstate.DigestOf(id), 0)
}

// plainPrefix starts the name of every PlainKey.
const plainPrefix = publish.ReservedKey + "keyless "

// UsesPlainKey reports whether a run commits under a PlainKey.
func UsesPlainKey(b *runstate.Begun) bool { return strings.HasPrefix(b.Sequence, plainPrefix) }

// Redone reports whether a later export under the same PlainKey has left nothing of a run. Such an
// export lists the runs whose files it deletes. Without any, it has replaced a table's rows or found its
// destinations empty.
func (c Commits) Redone(b *runstate.Begun) bool {
	if !UsesPlainKey(b) {
		return false
	}

	for _, s := range c {
		later := s.Begun
		if later.Sequence != b.Sequence || later.Slot <= b.Slot || later.Export() == b.Export() {
			continue
		}
		deletes := slices.ContainsFunc(later.Supersedes, func(old runstate.Superseded) bool { return old.Run == b.Run })
		if deletes || len(later.Supersedes) == 0 && s.Totals().Rows > 0 {
			return true
		}
	}
	return false
}

// LastCommit returns the latest commit record of a key, whatever other sinks have claimed it, or nil.
func (l *Ledger) LastCommit(ctx context.Context, key publish.Key) (*publish.Mark, error) {
	if len(l.Open) == 0 || len(l.Absent) > 0 {
		return nil, nil
	}

	tail, err := key.Tail(ctx)
	if err != nil {
		return nil, cmp.Or(outcome.KeyFailure(err), outcome.DestinationFailure(l.Plans[0].To, err))
	}
	return tail.Mark, nil
}

// OtherUnfinished returns a recent commit outside the sequence of PlainKey whose run has not ended, or
// nil. Its rows may be visible without a manifest, or be about to appear.
func (l *Ledger) OtherUnfinished(ctx context.Context, p plan.Plan) (*runstate.State, error) {
	shared := strings.TrimSuffix(l.PlainKey(p).ID(), ".json")
	commits := Commits{}
	for i, sink := range l.Open {
		names, err := slotNames(ctx, sink)
		if err != nil {
			return nil, outcome.DestinationFailure(l.Plans[i].To, err)
		}
		names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, shared) })

		decoder := slotDecoder{sink: sink}
		slots, err := decoder.read(ctx, names, nil)
		if err != nil {
			return nil, outcome.DestinationFailure(l.Plans[i].To, err)
		}
		for _, slot := range slots {
			if slot.Commit != nil {
				commits[slot.Commit.Begun.Run] = slot.Commit
			}
		}
	}

	for _, s := range commits.NewestFirst()[:min(len(commits), manifestsSearched)] {
		presence, err := l.Presence(ctx, s)
		if err != nil {
			return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
		}
		if presence.Interrupted && len(presence.Losses) == 0 {
			return s, nil
		}
	}
	return nil, nil
}
