// Command clinkctl exports batches exactly once.
package main

import (
	"os"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/cli"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

func main() {
	w := production.Wiring()
	if os.Getenv("GOGC") == "" {
		w.RelaxGC = tuneGC()
	}
	os.Exit(cli.Main(os.Args[1:], w, cli.Streams{Out: os.Stdout, Err: os.Stderr}))
}
