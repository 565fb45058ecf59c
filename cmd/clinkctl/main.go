// Command clinkctl exports batches exactly once.
package main

import "os"

func main() {
	w := Production()
	if os.Getenv("GOGC") == "" {
		w.RelaxGC = tuneGC()
	}
	os.Exit(Main(os.Args[1:], w, Streams{Out: os.Stdout, Err: os.Stderr}))
}
