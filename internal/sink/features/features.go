// Package features resolves a sink's optional interfaces once, when the sink is opened. Outside
// the connectors, no other code makes type assertions on a sink.
package features

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Sink is an open sink with its contract and its optional interfaces. A field is nil if the sink lacks the feature.
// To wrap a sink, copy the struct and replace some fields; the others keep working.
type Sink struct {
	stage.Sink

	// The contract of the sink's kind. The root of a database's tables may have none.
	Directory stage.Directory
	Table     stage.Table
	Mirror    stage.Mirror

	// Staging. Stager and Bytes are those of the contract, unless a wrapper has replaced them.
	Stager   stage.Stager
	Bytes    stage.Bytes
	Restager stage.Restager
	Grouped  format.Grouped
	Screener Screener
	Batcher  Batcher
	Surveyor Surveyor

	// Checks before a run.
	Prober      stage.Prober
	ProbeSharer ProbeSharer
	Limited     stage.Limited
	Conditional stage.Conditional
	Warner      stage.Warner
	Diagnoser   SinkDiagnoser
	Locator     Locator
	Announcer   stage.Announcer

	// Committing.
	Set            stage.Set
	GroupPublisher stage.GroupPublisher
	JointLoader    JointLoader
	JointMirror    JointMirror
	Fencer         stage.Fencer
	Reconciler     stage.Reconciler
	Claimer        stage.Claimer
	Retractor      Retractor
	Revoker        Revoker
	NoteReplacer   NoteReplacer
	Replacer       stage.Replacer
	Replaceable    Replaceable
	Versioned      stage.Versioned
	Late           Late
	Inbox          Inbox

	// Listing and deleting.
	Finder      stage.Finder
	MarkLister  stage.MarkLister
	Recognizer  stage.Recognizer
	LinkChecker stage.LinkChecker
	NoteLinker  stage.NoteLinker
	Unmaker     stage.Unmaker
	Collector   stage.Collector
	Maintainer  Maintainer
	NotePruner  NotePruner

	// Verifying.
	SpaceReporter stage.SpaceReporter
	FileLocator   stage.FileLocator
	RowComparer   stage.RowComparer
	TableComparer stage.TableComparer
	SumComparer   SumComparer
	Droppable     stage.Droppable
	Revertible    stage.Revertible
	FileTable     FileTable
	Populated     stage.Populated
	Reviewer      stage.Reviewer

	serial  bool // see Serial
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
	resolve(sink, &s.Directory)
	resolve(sink, &s.Table)
	resolve(sink, &s.Mirror)
	resolve(sink, &s.Stager)
	resolve(sink, &s.Bytes)
	resolve(sink, &s.Restager)
	resolve(sink, &s.Grouped)
	resolve(sink, &s.Screener)
	resolve(sink, &s.Batcher)
	resolve(sink, &s.Surveyor)
	resolve(sink, &s.Prober)
	resolve(sink, &s.ProbeSharer)
	resolve(sink, &s.Limited)
	resolve(sink, &s.Conditional)
	resolve(sink, &s.Warner)
	resolve(sink, &s.Diagnoser)
	resolve(sink, &s.Locator)
	resolve(sink, &s.Announcer)
	resolve(sink, &s.Set)
	resolve(sink, &s.GroupPublisher)
	resolve(sink, &s.JointLoader)
	resolve(sink, &s.JointMirror)
	resolve(sink, &s.Fencer)
	resolve(sink, &s.Reconciler)
	resolve(sink, &s.Claimer)
	resolve(sink, &s.Retractor)
	resolve(sink, &s.Revoker)
	resolve(sink, &s.NoteReplacer)
	resolve(sink, &s.Replacer)
	resolve(sink, &s.Replaceable)
	resolve(sink, &s.Versioned)
	resolve(sink, &s.Late)
	resolve(sink, &s.Inbox)
	resolve(sink, &s.Finder)
	resolve(sink, &s.MarkLister)
	resolve(sink, &s.Recognizer)
	resolve(sink, &s.LinkChecker)
	resolve(sink, &s.NoteLinker)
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
	resolve(sink, &s.FileTable)
	resolve(sink, &s.Populated)
	resolve(sink, &s.Reviewer)
	resolve(sink, &s.widest)
	resolve(sink, &s.overlap)
	return s
}

func resolve[T any](sink stage.Sink, feature *T) { *feature, _ = sink.(T) }

// Wide implements publish.Wide.
func (s *Sink) Wide() int {
	if s.Directory == nil || s.serial {
		return 1
	}
	return max(1, s.Directory.Wide())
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

	s := Of(sink)
	if contract := s.unmetContract(backend, at); contract != "" {
		return nil, errors.Join(fmt.Errorf("a sink of the %s backend does not implement %s", backend.Name, contract), s.Close())
	}
	return s, nil
}

// unmetContract names the interface that a sink needs for its place and lacks, or returns "".
func (s *Sink) unmetContract(backend stage.Backend, at stage.Place) string {
	switch {
	case backend.Capabilities == nil && s.Directory == nil:
		return "stage.Directory"
	case backend.Capabilities == nil, at.Tables != "":
		return ""
	case s.Table == nil:
		return "stage.Table"
	case s.Mirror == nil && backend.Capabilities(at).Mirrors:
		return "stage.Mirror"
	}
	return ""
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
