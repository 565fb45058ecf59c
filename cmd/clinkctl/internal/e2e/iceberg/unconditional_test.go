//go:build integration && !slim

package iceberg

import (
	"flag"
	"testing"
)

var unconditional = flag.Bool("unconditional", false, "the S3 server has no conditional writes")

func TestMetadataToOnOtherStorage(t *testing.T) {
	f := newFixture(t, "s3")
	if *unconditional {
		f.run(64).Says("set the sink's metadata_to")
	}
	f.flags = append(f.flags, "--set", "sinks.0.metadata_to="+f.Path("records"))
	f.call(0, append([]string{"doctor"}, f.command()[1:]...)...)
	f.run(0)
	f.LoseState()
	f.run(0)
	f.run(0, f.other(6)...)
	f.expect(ids, "[0, 1, 2, 3, 4, 5, 6]")
}
