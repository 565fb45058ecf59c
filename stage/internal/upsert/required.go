package upsert

import (
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// The coordinator finds a sink's features by type assertions, so a connector that lacks one would still
// compile. Each SQL connector therefore asserts that its types implement the interfaces below. Add a
// feature that every such connector needs here, and the compiler names the types that lack it.

// SQLSink has the features of every SQL sink that is a table, in any mode.
type SQLSink interface {
	stage.Sink
	stage.Stager
	stage.Sweeper
	stage.SchemaChecker
	stage.Warner
	stage.Lister
	stage.MarkLister
	stage.ManifestLister
	stage.Droppable
	stage.Populated
	features.Revoker
	features.NoteReplacer
}

// SQLUpsertSink is a table in upsert mode, which embeds a Sink.
type SQLUpsertSink interface {
	SQLSink
	stage.RowRestager
	stage.GroupPublisher
	stage.Claimer
	stage.Rewinder
	stage.Replacer
	stage.RowComparer
	features.UpsertChecker
	features.Screener
	features.Retractor
	features.Finalizer
	features.TableComparer
	features.NotePruner
}

// SQLMirrorSink is a table that receives captured changes, which embeds a Mirror.
type SQLMirrorSink interface {
	SQLSink
	features.Mirror
	features.Searcher
	features.KeyScanner
	features.Stamper
	features.TableComparer
	features.SumComparer
	features.NotePruner
}

// SQLMemberSink is an appended or replaced table of a job of many tables.
type SQLMemberSink interface {
	SQLSink
	stage.Replacer
	features.Replaceable
}

// SQLRootSink holds the commit records of a job of many tables, and loads its members.
type SQLRootSink interface {
	stage.Sink
	stage.Sweeper
	stage.Warner
	stage.Lister
	stage.MarkLister
	stage.ManifestLister
	features.JointLoader
	features.NoteReplacer
	features.NotePruner
}

// SQLTables is the stage.Backend.Tables of a SQL connector.
type SQLTables interface {
	stage.Tables
	features.Redefiner
	features.Migrator
	features.DefinitionKeeper
	features.JSONTables
	features.ConstraintFinder
	features.FreshnessWriter
}

// SQLTableSets is the stage.Backend.TableSets of a SQL connector.
type SQLTableSets interface {
	stage.TableSets
	features.Constrainer
}
