// Package features resolves a sink's optional interfaces once, when the sink is opened. Outside
// the connectors, no other code makes type assertions on a sink.
package features

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Sink is an open sink with its optional interfaces. A field is nil if the sink lacks the feature.
// To wrap a sink, copy the struct and replace some fields; the others keep working.
type Sink struct {
	stage.Sink

	// Staging. A sink has either Stager or Bytes.
	Stager      stage.Stager
	Bytes       stage.Bytes
	Restager    stage.Restager
	RowRestager stage.RowRestager
	Grouped     format.Grouped
	Screener    Screener
	Sweeper     stage.Sweeper
	Batcher     Batcher
	Surveyor    Surveyor

	// Checks before a run.
	Prober        stage.Prober
	ProbeSharer   ProbeSharer
	Limited       stage.Limited
	Conditional   stage.Conditional
	SchemaChecker stage.SchemaChecker
	Warner        stage.Warner
	Diagnoser     SinkDiagnoser
	Locator       Locator
	Announcer     stage.Announcer

	// Committing.
	Set            stage.Set
	Swapper        stage.Swapper
	GroupPublisher stage.GroupPublisher
	JointLoader    JointLoader
	Mirror         Mirror
	Searcher       Searcher
	KeyScanner     KeyScanner
	Fencer         Fencer
	Reconciler     stage.Reconciler
	Claimer        stage.Claimer
	Rewinder       stage.Rewinder
	Retractor      Retractor
	Finalizer      Finalizer
	Revoker        Revoker
	NoteReplacer   NoteReplacer
	Replacer       stage.Replacer
	Replaceable    Replaceable
	Versioned      stage.Versioned
	Late           Late
	Inbox          Inbox

	// Listing and deleting.
	Lister         stage.Lister
	Finder         stage.Finder
	MarkLister     stage.MarkLister
	ManifestLister stage.ManifestLister
	Remover        stage.Remover
	Recognizer     stage.Recognizer
	LinkChecker    stage.LinkChecker
	NoteLinker     stage.NoteLinker
	Tree           stage.Tree
	Browser        stage.Browser
	Unmaker        stage.Unmaker
	Collector      stage.Collector
	Maintainer     Maintainer
	NotePruner     NotePruner

	// Verifying.
	SpaceReporter stage.SpaceReporter
	FileLocator   stage.FileLocator
	RowComparer   stage.RowComparer
	TableComparer TableComparer
	SumComparer   SumComparer
	Droppable     stage.Droppable
	Revertible    stage.Revertible
	Stamper       Stamper
	FileTable     FileTable
	Populated     stage.Populated
	Reviewer      stage.Reviewer

	wide    interface{ Wide() int }
	widest  interface{ Widest() int }
	overlap interface{ AllowsOverlap() bool }
}

// Screener is a stage.Stager that can tell in advance which rows it cannot store. Its writers must
// not return a stage.RowError, because locating such a row does not screen.
type Screener interface {
	// ScreenRows returns unplaced errors for the rows to reject, in any order and possibly several
	// per row. It is called concurrently.
	ScreenRows(ctx context.Context, schema *columnar.Schema, b *columnar.Batch) ([]*format.DataError, error)
}

// ProbeSharer is a sink that stages faster after a probe, which on a cluster only the coordinator runs.
type ProbeSharer interface {
	ProbeResult() string
	UseProbeResult(result string)
}

// Locator is a table that keeps its files in other storage.
type Locator interface {
	Locations() []string
}

// Inbox is a directory whose receiver collects the files, so that none can be taken back.
type Inbox interface {
	// Spooled reports whether an artifact's staged data outlasts an interrupted delivery.
	Spooled(h runstate.Handle) bool
	// MarkUnsent lets a spooled artifact whose delivery is in doubt be published again.
	MarkUnsent(ctx context.Context, h runstate.Handle) error
	// OverwritesInPlace reports whether a part of the artifact can show under an earlier file's name.
	OverwritesInPlace(h runstate.Handle) bool
	// Withdraw deletes a trigger file, if the server shows it.
	Withdraw(ctx context.Context, trigger string) error
}

// Late is publish.Late.
type Late interface {
	Late() time.Duration
}

// Of returns the features of a sink, or nil for nil. It returns a *Sink unchanged.
func Of(sink stage.Sink) *Sink {
	if s, resolved := sink.(*Sink); resolved || sink == nil {
		return s
	}
	s := &Sink{Sink: sink}
	resolve(sink, &s.Stager)
	resolve(sink, &s.Bytes)
	resolve(sink, &s.Restager)
	resolve(sink, &s.RowRestager)
	resolve(sink, &s.Grouped)
	resolve(sink, &s.Screener)
	resolve(sink, &s.Sweeper)
	resolve(sink, &s.Batcher)
	resolve(sink, &s.Surveyor)
	resolve(sink, &s.Prober)
	resolve(sink, &s.ProbeSharer)
	resolve(sink, &s.Limited)
	resolve(sink, &s.Conditional)
	resolve(sink, &s.SchemaChecker)
	resolve(sink, &s.Warner)
	resolve(sink, &s.Diagnoser)
	resolve(sink, &s.Locator)
	resolve(sink, &s.Announcer)
	resolve(sink, &s.Set)
	resolve(sink, &s.Swapper)
	resolve(sink, &s.GroupPublisher)
	resolve(sink, &s.JointLoader)
	resolve(sink, &s.Mirror)
	resolve(sink, &s.Searcher)
	resolve(sink, &s.KeyScanner)
	resolve(sink, &s.Fencer)
	resolve(sink, &s.Reconciler)
	resolve(sink, &s.Claimer)
	resolve(sink, &s.Rewinder)
	resolve(sink, &s.Retractor)
	resolve(sink, &s.Finalizer)
	resolve(sink, &s.Revoker)
	resolve(sink, &s.NoteReplacer)
	resolve(sink, &s.Replacer)
	resolve(sink, &s.Replaceable)
	resolve(sink, &s.Versioned)
	resolve(sink, &s.Late)
	resolve(sink, &s.Inbox)
	resolve(sink, &s.Lister)
	resolve(sink, &s.Finder)
	resolve(sink, &s.MarkLister)
	resolve(sink, &s.ManifestLister)
	resolve(sink, &s.Remover)
	resolve(sink, &s.Recognizer)
	resolve(sink, &s.LinkChecker)
	resolve(sink, &s.NoteLinker)
	resolve(sink, &s.Tree)
	resolve(sink, &s.Browser)
	resolve(sink, &s.Unmaker)
	resolve(sink, &s.Collector)
	resolve(sink, &s.Maintainer)
	resolve(sink, &s.NotePruner)
	resolve(sink, &s.SpaceReporter)
	resolve(sink, &s.FileLocator)
	resolve(sink, &s.RowComparer)
	resolve(sink, &s.TableComparer)
	resolve(sink, &s.SumComparer)
	resolve(sink, &s.Droppable)
	resolve(sink, &s.Revertible)
	resolve(sink, &s.Stamper)
	resolve(sink, &s.FileTable)
	resolve(sink, &s.Populated)
	resolve(sink, &s.Reviewer)
	resolve(sink, &s.wide)
	resolve(sink, &s.widest)
	resolve(sink, &s.overlap)
	return s
}

func resolve[T any](sink stage.Sink, feature *T) { *feature, _ = sink.(T) }

// Wide implements publish.Wide.
func (s *Sink) Wide() int {
	if s.wide == nil {
		return 1
	}
	return max(1, s.wide.Wide())
}

// Formatted returns a copy of a sink with Bytes that also has a Stager, which encodes rows with w.
// See format.Target for head.
func (s *Sink) Formatted(w format.Writer, head []byte) *Sink {
	c := *s
	c.Stager = stage.Formatted(w, head, s.Bytes)
	c.Grouped, _ = c.Stager.(format.Grouped)
	return &c
}

// Open opens a sink and resolves its features.
func Open(ctx context.Context, backend stage.Backend, at stage.Place, create bool) (*Sink, error) {
	sink, err := backend.Open(ctx, at, create)
	if err != nil {
		return nil, err
	}
	return Of(sink), nil
}

// Sinks converts a list for the functions that take stage.Sink. Nil elements stay nil.
func Sinks(sinks []*Sink) []stage.Sink {
	all := make([]stage.Sink, len(sinks))
	for i, s := range sinks {
		if s != nil {
			all[i] = s
		}
	}
	return all
}
