package mysql

import (
	"testing"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

func TestTruncateOfTemporaryTable(t *testing.T) {
	for flags, temporary := range map[uint16]bool{0: false, replication.LOG_EVENT_THREAD_SPECIFIC_F: true} {
		table := &changerows.Captured{Member: &sqldb.Member{}}
		table.Table.Name = tablename.Name{Schema: "d", Table: "t"}
		d := (&batch{log: &changeLog{}, rows: changerows.NewBuilder(changes.Request{}), tables: []*followed{{Captured: table, follows: true}}}).windowDecoding(place{})
		d.stream = &stream{}
		d.query(&replication.EventHeader{Flags: flags}, &replication.QueryEvent{Schema: []byte("d"), Query: []byte("TRUNCATE t")})
		if truncated, copied := table.HasChanges(), d.rows.HasDiverged(table); truncated == temporary || copied != temporary {
			t.Errorf("flags %d: truncated is %t, needs a copy is %t", flags, truncated, copied)
		}
	}
}
