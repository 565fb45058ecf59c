package namenode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/stage"
)

func checkSupported(c Client, name string, info Info) error {
	if r, ok := c.(Restricted); ok {
		return r.CheckSupported(name, info)
	}
	return nil
}

// nearestExisting returns dir or its closest existing ancestor, whose encryption zone and erasure
// coding policy dir will inherit.
func (s *Sink) nearestExisting(ctx context.Context, dir string) (string, Info, error) {
	for {
		info, err := s.Client.Stat(ctx, dir)
		if !errors.Is(err, fs.ErrNotExist) || dir == "/" {
			return dir, info, err
		}
		dir = path.Dir(dir)
	}
}

// checkTarget verifies, once per directory, that files can be staged and then renamed into folder,
// which is relative to the destination. It must run before the commit decision: afterwards a rename
// that can never succeed leaves the export half published.
func (s *Sink) checkTarget(ctx context.Context, folder string) error {
	if s.Set { // all of its directories are new
		folder = "."
	}
	if _, ok := s.checkedDirs.Load(folder); ok {
		return nil
	}
	staging, err := s.Client.Stat(ctx, s.hidden)
	if err != nil {
		return err
	}
	dir, target, err := s.nearestExisting(ctx, path.Join(s.Dir, folder))
	if err != nil {
		return err
	}
	if err := checkSupported(s.Client, s.hidden, staging); err != nil {
		return err
	}
	same := staging.Encrypted == target.Encrypted
	if same && target.Encrypted && strings.HasPrefix(dir, s.Dir+"/") { // zones can be nested
		if same, err = s.canRenameInto(ctx, dir); err != nil {
			return err
		}
	}
	if !same {
		return stage.Refuse(fmt.Errorf("%s is not in the same encryption zone as the staging directory %s, and HDFS cannot rename files between zones; export to each zone separately", dir, s.hidden))
	}
	if folder == "." && staging.Group != target.Group {
		warning := fmt.Sprintf("output files get the group of %s (%s), not that of %s (%s); change the group of the former with hdfs dfs -chgrp", s.hidden, staging.Group, dir, target.Group)
		s.warning.Store(&warning)
	}
	s.checkedDirs.Store(folder, true)
	return nil
}

// checkPublishable is checkTarget for writes outside the probe, where a rejection aborts the run.
func (s *Sink) checkPublishable(ctx context.Context, folder string) error {
	err := s.checkTarget(ctx, folder)
	if errors.Is(err, stage.ErrRefused) {
		return fmt.Errorf("%w: %w", stage.ErrUnpublishable, err)
	}
	return err
}

// explainDenied adds the fix to a permission error in the staging directory.
func (s *Sink) explainDenied(err error) error {
	if !errors.Is(err, fs.ErrPermission) || s.isPOSIX() {
		return err
	}
	return fmt.Errorf("exporting to %s requires write access to %s; ask its owner to grant it, for example with `hdfs dfs -setfacl -m user:NAME:rwx %s`: %w", s.Dir, s.hidden, s.hidden, err)
}

// canRenameInto moves an empty hidden directory from the staging directory into dir and removes it.
// WebHDFS reports whether a path is in an encryption zone, but not in which.
func (s *Sink) canRenameInto(ctx context.Context, dir string) (ok bool, err error) {
	random, err := s.random(folderBytes)
	if err != nil {
		return false, err
	}
	from, to := path.Join(s.hidden, tmpPrefix+random), path.Join(dir, stage.Hidden+"-"+random)
	defer func() {
		ctx := context.WithoutCancel(ctx)
		err = errors.Join(err, s.remove(ctx, from, false), s.remove(ctx, to, false))
	}()
	if err := s.Client.Mkdirs(ctx, from); err != nil {
		return false, err
	}
	err = s.Client.Rename(ctx, from, to)
	if errors.Is(err, errCrossZone) {
		return false, nil
	}
	return err == nil, err
}

// Warnings reports that output files will not get the destination's group.
func (s *Sink) Warnings() []message.Message {
	if warning := s.warning.Load(); warning != nil {
		return []message.Message{message.Warnf(message.OfDestination, "%s", *warning)}
	}
	return nil
}
