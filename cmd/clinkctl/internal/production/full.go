//go:build !slim

package production

import (
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/temporal"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage/azure"
	"github.com/clinkctl/clinkctl/stage/gcs"
	"github.com/clinkctl/clinkctl/stage/iceberg"
)

// addOptional adds the connectors with large dependencies, which the slim build tag leaves out.
func addOptional(w *wiring.Wiring) {
	w.Temporal = temporal.Dial
	w.Backends = append(w.Backends,
		gcs.Backend(gcs.Env{Random: w.Random, Now: w.Now, Sleep: retry.Sleep}),
		azure.Backend(azure.Env{Random: w.Random, Now: w.Now, Sleep: retry.Sleep}))
	// Iceberg stores its tables through the file backends, so it follows them all.
	w.Backends = append(w.Backends, iceberg.Backend(w.Backends, w.Random))
}
