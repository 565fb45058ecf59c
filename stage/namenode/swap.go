package namenode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// HDFS cannot exchange two directories, so a set replaces its predecessor in three steps:
//
//  1. rename <to> to swap-<run>/old
//  2. rename whole-<run> to <to>
//  3. delete swap-<run>
//
// swap-<run> is created before the decision and never again. A delayed repeat of step 1 therefore
// cannot move the new output away: its target either exists or has no parent.
const swapPrefix = "swap-"

func (s *Sink) swapDir() string   { return path.Join(s.hidden, swapPrefix+string(s.Run)) }
func (s *Sink) displaced() string { return path.Join(s.swapDir(), "old") }

// Supersede allows the set to replace the directory of an earlier run.
func (s *set) Supersede(run runstate.Token, files []string) {
	if s.superseded == nil {
		s.superseded = map[runstate.Token][]string{}
	}
	s.superseded[run] = files
}

func (s *Sink) exists(ctx context.Context, name string) (bool, error) {
	_, err := s.Client.Stat(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// holdsPredecessor reports whether dir is the output of a superseded run. If it also holds anything
// else, the error is stage.ErrUnlisted.
func (s *set) holdsPredecessor(ctx context.Context, dir string) (bool, error) {
	for run, files := range s.superseded {
		// List first: the result counts only if no other process has moved the directory since.
		unlisted := s.onlyHas(ctx, dir, "", files)
		found, err := s.exists(ctx, path.Join(dir, runstate.ManifestName(run)))
		if err != nil {
			return false, err
		}
		if found {
			return true, unlisted
		}
	}
	return false, nil
}

// checkName fails unless the set's name is free, its own, or that of a superseded run.
func (s *set) checkName(ctx context.Context) (appeared bool, err error) {
	if old, err := s.holdsPredecessor(ctx, s.Dir); old || err != nil {
		return false, err
	}
	return s.appeared(ctx, s.Run)
}

// displace is step 1. It does nothing if there is no predecessor or nothing to replace it with.
func (s *set) displace(ctx context.Context) error {
	if len(s.superseded) == 0 {
		return nil
	}
	if waiting, err := s.exists(ctx, s.away); !waiting {
		return err
	}
	old, err := s.holdsPredecessor(ctx, s.Dir)
	if err != nil {
		return err
	}
	if old {
		if cause := s.Client.Rename(ctx, s.Dir, s.displaced()); cause != nil {
			if still, err := s.holdsPredecessor(ctx, s.Dir); still || err != nil {
				return errors.Join(cause, err)
			}
		}
	}
	_, err = s.holdsPredecessor(ctx, s.displaced())
	if errors.Is(err, stage.ErrUnlisted) { // a file was added just before the rename
		return errors.Join(err, s.Client.Rename(ctx, s.displaced(), s.Dir))
	}
	return err
}

// sweepSwap finishes step 3, or undoes step 1 of a run that is abandoned before step 2.
func (s *Sink) sweepSwap(ctx context.Context, live bool) error {
	if swapping, err := s.exists(ctx, s.swapDir()); !swapping {
		return err
	}
	waiting, err := s.exists(ctx, s.away)
	if err != nil || waiting && live {
		return err
	}
	if waiting {
		if err := s.Client.Rename(ctx, s.displaced(), s.Dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("restore the previous export: %w", err)
		}
	}
	return s.remove(ctx, s.swapDir(), !waiting)
}
