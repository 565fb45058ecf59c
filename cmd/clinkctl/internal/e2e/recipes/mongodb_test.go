//go:build integration && long

package recipes_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	mongoJob = "configs/sources/mongodb.yaml"

	mongoPrelude = `
import bson, json, os, pymongo, random, sys
client = pymongo.MongoClient(os.environ["MONGODB_URL"], w="majority")
customers = client.shop.customers
`

	// randomWrites takes a seed and a count. The IDs 1 and "1" are different documents.
	randomWrites = `
random.seed(sys.argv[1])
for _ in range(int(sys.argv[2])):
    i, n = random.randrange(40), random.randrange(2**62)
    key = {"_id": random.choice([i, str(i), bson.ObjectId(f"{i:024x}"), {"part": i}])}
    match random.randrange(4):
        case 0: customers.delete_one(key)
        case 1: customers.replace_one(key, {"n": n, "tags": ["é", None]}, upsert=True)
        case _: customers.update_one(key, {"$set": {"n": n}}, upsert=True)
`
)

// The parts share a test, because the job file names its collection, and the last one fills the oplog.
func TestMongoDB(t *testing.T) {
	f := newDatabases(t)
	f.Env["MONGODB_URL"] = "mongodb://" + service(t, "MONGODB")
	run := []string{"clinkctl", "run", mongoJob}
	mongo := func(code string, args ...string) string { return f.python(mongoPrelude+code, args...) }
	change := func() { mongo(randomWrites, fmt.Sprint(f.random.Uint64()), "30") }

	check := func() {
		t.Helper()
		const show = "\nprint(sorted(json.dumps(json.loads(line), sort_keys=True) for line in lines))"
		want := mongo("import bson.json_util\nlines = map(bson.json_util.dumps, customers.find())" + show)
		f.equal(mongo("lines = sys.argv[1].splitlines()"+show, f.psql("REPORTS", "SELECT document FROM customers")), want)
	}
	startAgain := func() {
		t.Helper()
		f.psql("REPORTS", "TRUNCATE customers")
		f.exec(0, "clinkctl", "position", mongoJob, "--move-to", "beginning", "--yes")
		f.exec(0, run...)
		check()
	}

	mongo("customers.drop()")
	f.exec(1, run...).Says("no collection customers")

	// The first copy overlaps with a writer.
	change()
	writer := f.start("python3", "-c", mongoPrelude+"import time\n"+randomWrites+"    time.sleep(0.01)", "0", "300")
	for !writer.Exited() {
		f.exec(0, run...)
	}
	f.Wait(writer).Exits(0, "")
	f.exec(0, run...)
	check()

	f.runThroughKills(mongoJob, change, check)

	mongo("customers.drop()")
	change()
	f.exec(1, run...).Says("the event drop", "--move-to beginning")
	startAgain()

	// The server truncates its oplog in the background.
	change()
	const oldest = "print(client.local.oplog.rs.find_one()['ts'].time)"
	written := time.Now().Unix()
	harness.Eventually(t, func() (bool, string) {
		first := mongo("for _ in range(10): client.shop.filler.insert_one({'text': 'x' * 200_000})\n" + oldest)
		return first > fmt.Sprint(written), "the oplog still begins at " + first
	})
	f.exec(1, run...).Says("the oplog no longer has the bookmark")
	startAgain()
}
