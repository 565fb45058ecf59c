// Command clinkctl exports batches exactly once.
package main

import (
	"os"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/initgc"
)

func main() {
	w := Production()
	if os.Getenv("GOGC") == "" {
		w.RelaxGC = tuneGC()
	} else {
		initgc.Restore()
	}
	if beat, err := time.ParseDuration(os.Getenv("CLINKCTL_TEST_BEAT")); err == nil { // tests cannot wait a minute for a take-over
		w.Beat = beat
	}
	os.Exit(Main(os.Args[1:], w, Streams{Out: os.Stdout, Err: os.Stderr}))
}
