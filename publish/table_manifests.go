package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// In a run of many tables, each table's sink gets the manifest that a run of that table alone would
// write. Single files that share a directory share its manifest. The root's comes last and lists them all.

// ManifestTable is one table in a manifest that covers several.
type ManifestTable struct {
	Table string `json:"table"`
	// To is the table's directory relative to the manifest's destination, or else the URL of a table.
	To        string             `json:"to"`
	Rows      int64              `json:"rows"`
	Bytes     int64              `json:"bytes"`
	Position  string             `json:"position,omitempty"`
	Artifacts []ManifestArtifact `json:"artifacts"`
	Lost      []LostArtifact     `json:"lost,omitempty"`
	// Columns is set if the table has no manifest of its own, because it is a single file.
	Columns []runstate.Column `json:"columns,omitempty"`
}

// tableManifests builds the manifests of such a run.
type tableManifests struct {
	state    *runstate.State
	views    []*runstate.State
	partial  bool
	inFolder map[string][]int // the sinks of each directory; the first writes its manifest
}

func newTableManifests(s *runstate.State) *tableManifests {
	t := &tableManifests{state: s, views: s.ByStream(), partial: len(s.Lost()) > 0, inFolder: map[string][]int{}}
	for i, id := range s.Begun.Sinks {
		folder := stage.FolderOf(id.Identity)
		t.inFolder[folder] = append(t.inFolder[folder], i)
	}
	return t
}

// sharing returns the sinks that have the same directory as sink, including itself.
func (t *tableManifests) sharing(sink int) []int {
	return t.inFolder[stage.FolderOf(t.state.Begun.Sinks[sink].Identity)]
}

// of returns the manifest of the directory or table that a root or member is in.
func (t *tableManifests) of(sink int) Manifest {
	b, sharing := t.state.Begun, t.sharing(sink)
	writer := sharing[0]
	if len(sharing) == 1 && b.Sinks[sink].Stream > 0 {
		return t.alone(sink)
	}
	m := describe(t.state, writer)
	m.Columns = []runstate.Column{}
	m.Artifacts = []ManifestArtifact{}
	m.Lost = nil
	m.Sources = nil
	m.Rows = 0
	m.Bytes = 0
	m.Nulled = 0
	m.Subset = b.Sinks[writer].Stream > 0
	for i, id := range b.Sinks {
		here := t.sharing(i)[0] == writer
		if id.Stream == 0 || !here && b.RootOf(i) != writer {
			continue
		}
		table := t.alone(i)
		if here {
			m.Artifacts, m.Lost = append(m.Artifacts, table.Artifacts...), append(m.Lost, table.Lost...)
		}
		m.Rows += table.Rows
		m.Bytes += table.Bytes
		m.Nulled += table.Nulled

		entry := ManifestTable{
			Table:     table.Table,
			To:        relative(directoryOf(b, writer), directoryOf(b, i)),
			Rows:      table.Rows,
			Bytes:     table.Bytes,
			Position:  table.Position,
			Artifacts: table.Artifacts,
			Lost:      table.Lost,
		}
		if len(t.sharing(i)) > 1 {
			entry.Columns = table.Columns
		}
		m.Tables = append(m.Tables, entry)
	}
	return m
}

// alone returns the manifest of one member.
func (t *tableManifests) alone(sink int) Manifest {
	b := t.state.Begun
	stream := b.Sinks[sink].Stream - 1
	m := describe(t.views[stream], b.RootOf(sink))
	m.Table = b.Streams[stream].Table
	if t.partial {
		m.Outcome, m.Supersedes = runstate.Partial, nil
	}
	return m
}

// directoryOf returns a sink's To without the name of a single file.
func directoryOf(b *runstate.Begun, sink int) string {
	id := b.Sinks[sink]
	if id.Stream == 0 {
		return id.To
	}
	return strings.TrimSuffix(id.To, strings.TrimPrefix(id.Identity, stage.FolderOf(id.Identity)))
}

func relative(base, to string) string {
	if rest, below := strings.CutPrefix(to+"/", strings.TrimSuffix(base, "/")+"/"); below {
		return cmp.Or(strings.TrimSuffix(rest, "/"), ".")
	}
	return to
}

// endMembers writes the manifests and markers of the members whose roots are not done. These manifests
// are not journaled: every process derives the same ones, and repeats this until a root's is.
func (s *Settler) endMembers(ctx context.Context, done map[int]bool) error {
	b := s.state().Begun
	if len(b.Streams) == 0 || len(s.state().Manifests) > 0 {
		return nil
	}
	manifests := newTableManifests(s.state())
	return s.eachMember(ctx, func(ctx context.Context, i int) error {
		switch {
		case s.stopped():
			return ErrStopped
		case done[i] || manifests.sharing(i)[0] != i:
			return nil
		}
		if err := s.putMemberManifest(ctx, i, manifests.of(i)); err != nil {
			return err
		}
		return s.reveal(ctx, i, !manifests.partial)
	})
}

func (s *Settler) putMemberManifest(ctx context.Context, sink int, m Manifest) error {
	name, to := runstate.ManifestName(m.Run), s.state().Begun.Sinks[sink].To
	text, err := m.encode()
	if err == nil {
		text, err = withVersions(ctx, s.Sinks[sink], text, s.publishedAt(sink))
	}
	if err == nil {
		err = s.manifests(sink).PutNote(ctx, name, text)
	}
	if errors.Is(err, fs.ErrExist) {
		if text, err = s.manifests(sink).Note(ctx, name); err == nil {
			_, err = s.ownManifest(sink, text)
			return err
		}
	}
	if err != nil {
		return fmt.Errorf("publish the manifest in %s: %w", to, err)
	}
	return nil
}
