package s3_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestStatusMakesNoRequestPerTable(t *testing.T) {
	t.Parallel()
	requests := func(tables int) int {
		w := newS3World(t)
		for i := range tables {
			w.ExecShop(fmt.Sprintf("create table t%d(id int); insert into t%[1]d values (1)", i))
		}
		w.WriteFile("shop.yaml", fmt.Sprintf("source: {path: %q, tables: ['*']}\nsinks: [{to: 's3://%s/%s/{table}/dt={key}/', s3: {endpoint: %q}}]\n",
			"sqlite://"+w.Path("shop.db"), bucket, prefix, w.server.URL))
		job := w.Path("shop.yaml")
		for _, key := range []string{"1", "2"} {
			w.Call(w.wiring(), "run", job, "--key", key).Exits(0, "")
		}

		before := len(w.store.Requests())
		w.Call(w.wiring(), "status", job).Exits(0, "").Prints(" done ")
		w.LoseState()
		w.Call(w.wiring(), "status", job, "--check", "--max-age", "1h").Exits(0, "")
		count := len(w.store.Requests()) - before

		// The loss of one table still shows.
		for _, key := range w.store.Keys(bucket) {
			if strings.Contains(key, "/t1/dt=2/") {
				w.store.DeleteObject(bucket, key)
			}
		}
		w.Call(w.wiring(), "status", job).Exits(0, "").Prints(" done ", " lost ")
		return count
	}

	if few, many := requests(2), requests(12); many > few {
		t.Errorf("status makes %d requests for 2 tables, and %d for 12", few, many)
	}
}
