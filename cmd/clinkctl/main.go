// Command clinkctl exports batches exactly once.
package main

import (
	"os"
	"time"
)

func main() {
	w := Production()
	if os.Getenv("GOGC") == "" {
		w.RelaxGC = tuneGC()
	}
	if beat, err := time.ParseDuration(os.Getenv("CLINKCTL_TEST_BEAT")); err == nil { // tests cannot wait a minute for a take-over
		w.Beat = beat
	}
	os.Exit(Main(os.Args[1:], w, Streams{Out: os.Stdout, Err: os.Stderr}))
}
