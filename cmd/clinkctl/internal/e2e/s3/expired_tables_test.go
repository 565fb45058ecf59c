package s3_test

import (
	"fmt"
	"testing"
)

func TestExpiredTablesDoNotStopTheJob(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.ExecShop("create table busy(id integer primary key); create table quiet(id integer primary key); insert into busy values (1); insert into quiet values (1)")
	w.WriteFile("shop.yaml", fmt.Sprintf("source: {path: %q, tables: ['*']}\ncursor: id\nlag: 0s\nsinks: [{to: 's3://%s/%s/{table}/', s3: {endpoint: %q}}]\n",
		"sqlite://"+w.Path("shop.db"), bucket, prefix, w.server.URL))
	job := w.Path("shop.yaml")
	w.call("run", job).Exits(0, "")
	expired := w.store.Keys(bucket)

	w.ExecShop("insert into busy values (2)")
	w.call("run", job).Exits(0, "")
	for _, key := range expired {
		w.store.DeleteObject(bucket, key)
	}

	w.call("run", job).Exits(0, "").Prints("up to date")
	w.ExecShop("insert into busy values (3); insert into quiet values (2)")
	w.call("run", job).Exits(0, "").Prints("exported 2 rows")
}
