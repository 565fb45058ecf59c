package sinks

import (
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// unpublishable gives stage.ErrUnpublishable another text.
type unpublishable struct{ error }

func (u unpublishable) Unwrap() []error { return []error{u.error, stage.ErrUnpublishable} }

// encrypting returns a copy of an open sink that encrypts its files. A run cannot go on without the keys
// that it began with.
func (opener *Opener) encrypting(p plan.Plan, s plan.Sink, open *features.Sink) (*features.Sink, error) {
	encrypter, err := s.PGP.Encrypter(opener.Retry.Now)
	if err == nil && !slices.Contains(p.KeySets, pgp.SetID(encrypter.Keys)) {
		err = unpublishable{errors.New("the OpenPGP keys have changed since the run began, and its files must all have the same; " +
			"run the job again or, if checkpoints are already published, restore the keys or abandon the run")}
	} else if errors.Is(err, pgp.ErrUnusable) {
		err = unpublishable{err}
	}
	if err != nil {
		return nil, fmt.Errorf("destination %s: %w", s.To, err)
	}
	wrapped := *open
	wrapped.Bytes = encrypter.Bytes(open.Bytes)
	return &wrapped, nil
}
