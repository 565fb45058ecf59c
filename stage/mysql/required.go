package mysql

import "github.com/clinkctl/clinkctl/stage/internal/upsert"

// The features that every SQL connector must have.
var (
	_ upsert.SQLMirrorSink = mirrorSink{}
	_ upsert.SQLTables     = tables{}
	_ upsert.SQLTableSets  = tableSets{}
	_ upsert.SQLTable      = (*table)(nil)
)
