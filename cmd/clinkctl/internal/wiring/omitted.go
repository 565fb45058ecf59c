package wiring

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// OmittedError names a feature that a slim build leaves out.
type OmittedError string

func (e OmittedError) Error() string {
	return fmt.Sprintf("this slim build has no %s support; install the full build with: "+
		"go install github.com/clinkctl/clinkctl/cmd/clinkctl@latest", string(e))
}

// Omit adds a placeholder for a backend that this build leaves out. b needs only the fields that
// make a job select it. Such a job is then rejected with missing, instead of as a typing error.
func (w *Wiring) Omit(b stage.Backend, missing OmittedError) {
	b.Expand = func(string, map[string]any, int64) (stage.Place, error) { return stage.Place{}, missing }
	b.Open = func(context.Context, stage.Place, bool) (stage.Sink, error) { return nil, missing }
	if b.Capabilities == nil {
		b.Store = func(context.Context, stage.Place) (stage.Store, error) { return nil, missing }
		b.State = func(context.Context, stage.Place) (runstate.Objects, error) { return nil, missing }
	}
	if w.omitted == nil {
		w.omitted = map[string]error{}
	}
	w.Backends, w.omitted[b.Name] = append(w.Backends, b), missing
}

// Included returns the backends without the placeholders of Omit.
func (w Wiring) Included() []stage.Backend {
	return slices.DeleteFunc(slices.Clone(w.Backends), func(b stage.Backend) bool { return w.omitted[b.Name] != nil })
}
