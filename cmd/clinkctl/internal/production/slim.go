//go:build slim

package production

import "github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"

func addOptional(w *wiring.Wiring) { omitOptional(w) }
