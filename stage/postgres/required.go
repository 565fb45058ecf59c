package postgres

import "github.com/clinkctl/clinkctl/stage/internal/upsert"

// The features that every SQL connector must have.
var (
	_ upsert.SQLSink       = (*sink)(nil)
	_ upsert.SQLUpsertSink = upsertSink{}
	_ upsert.SQLMemberSink = (*member)(nil)
	_ upsert.SQLMirrorSink = mirrorSink{}
	_ upsert.SQLRootSink   = (*root)(nil)
	_ upsert.SQLTables     = tables{}
	_ upsert.SQLTableSets  = tableSets{}
	_ upsert.SQLTable      = (*keyedTable)(nil)
)
