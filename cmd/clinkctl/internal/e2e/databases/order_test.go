package databases

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// fillHistory stores 600 rows in the order of their IDs. seq and the day go down as the IDs go up,
// and each day has 200 rows.
func (db *database) fillHistory() {
	var values []string
	for id := range 600 {
		values = append(values, fmt.Sprintf("(%d, %d, '2020-01-0%d', %d, '%s')", id, 1000-id, 3-id/200, id%2, strings.Repeat("x", 100)))
	}
	db.exec("CREATE TABLE t (id bigint PRIMARY KEY, seq bigint, day date, k int, padding text)", "INSERT INTO t VALUES "+strings.Join(values, ","))
}

func testUpsertOrder(t *testing.T, db *database) {
	db.fillHistory()
	var stored, bySeq, byDay []int64
	for i := range int64(600) {
		stored = append(stored, i)
		bySeq = append(bySeq, 599-i)
		byDay = append(byDay, (2-i/200)*200+i%200)
	}
	for _, c := range []struct {
		cursor, key string
		want        []int64
	}{{"seq", "k", bySeq}, {"day", "k", byDay}, {"seq", "id", stored}} {
		s := db.open(cursor(c.cursor, 0, "UTC"))
		s.plan.Sinks = []plan.Sink{{Records: &stage.Capabilities{PrimaryKey: []string{c.key}}}}
		_, err := s.Snapshot.(source.Windowed).Window(t.Context(), "")
		check(t, err)
		var got []int64
		for _, r := range s.split() {
			reader, err := s.Open(t.Context(), r)
			check(t, err)
			got = append(got, s.drain(reader)...)
		}
		source.Close(s.Snapshot)
		if !slices.Equal(got, c.want) {
			t.Errorf("cursor %s and key %s: got the rows in the order %v", c.cursor, c.key, got)
		}
	}
}
