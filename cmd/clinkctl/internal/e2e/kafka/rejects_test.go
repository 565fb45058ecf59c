//go:build integration

package kafka

import (
	"strings"
	"testing"
)

func TestUnfitRecordsAreRejected(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "cleanup.policy=compact")
	f.Options["key"], f.Options["headers"] = "id", "[h]"
	f.source("in.csv", "id,h,v\n1,a,\n,b,\n3,c,"+strings.Repeat("x", 2<<20)+"\n4,d,\n")
	f.run(0, "--on-bad-row=reject", "--rejects-to", f.Path("bad")).Prints("rejected 2 rows")
	f.expect("%k %h", "1 h=a", "4 h=d")
}
