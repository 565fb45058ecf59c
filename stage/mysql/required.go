package mysql

import "github.com/clinkctl/clinkctl/stage/internal/upsert"

// The features that every SQL connector must have.
var (
	_ upsert.SQLUpsertSink = sink{} // it also appends and replaces
	_ upsert.SQLMemberSink = jointSink{}
	_ upsert.SQLMirrorSink = mirrorSink{}
	_ upsert.SQLRootSink   = (*root)(nil)
	_ upsert.SQLTables     = tables{}
	_ upsert.SQLTableSets  = tableSets{}
	_ upsert.SQLTable      = (*table)(nil)
)
