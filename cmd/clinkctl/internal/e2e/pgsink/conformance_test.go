//go:build integration

package pgsink

import (
	"encoding/json"
	"testing"

	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	for _, server := range []string{"POSTGRES", "POSTGRES_STOCK"} {
		t.Run(server, func(t *testing.T) {
			recordtest.Run(t, func(t *testing.T) recordtest.Target {
				d := newDatabase(t, server, "CREATE TABLE orders (id bigint)")
				at, err := backend().Expand(d.url(), map[string]any{"table": d.schema + ".orders"}, 0)
				if err != nil {
					t.Fatal(err)
				}
				alias, err := backend().Expand(d.url()+"&connect_timeout=5&options=-csearch_path%3D"+d.schema, map[string]any{"table": `"orders"`}, 0)
				if err != nil {
					t.Fatal(err)
				}
				return recordtest.Target{Backend: backend(), Place: at, Alias: alias, Drop: func() { d.sql("DROP TABLE orders") }, Rows: func() (ids []int64) {
					if err := json.Unmarshal([]byte(d.sql("SELECT to_json(array(TABLE orders))")), &ids); err != nil {
						t.Fatal(err)
					}
					return ids
				}}
			})
		})
	}
}
