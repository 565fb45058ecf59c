package file

import (
	"context"
	"fmt"
	"path"

	"github.com/clinkctl/clinkctl/stage"
)

// CheckLinks implements stage.LinkChecker.
func (s *sink) CheckLinks(ctx context.Context, names []string) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	checked := map[string]bool{".": true, "/": true, stage.Hidden: true}
	for _, name := range names {
		for dir := path.Dir(name); !checked[dir]; dir = path.Dir(dir) {
			checked[dir] = true
			at := s.at(dir)
			target, err := s.linkedTo(path.Dir(at), path.Base(at))
			if err != nil && !noEntry(err) {
				return err
			}
			if target != "" {
				return fmt.Errorf("%s leads to %s, and %w; move the directory back, or remove the link to keep its files", at, target, stage.ErrLinked)
			}
		}
	}
	return nil
}

// LinkNote implements stage.NoteLinker with a hard link.
func (s *sink) LinkNote(ctx context.Context, existing, name string) error {
	leave, err := s.enterHere(ctx)
	if err != nil {
		return err
	}
	defer leave()
	for _, note := range []string{existing, name} {
		if err := stage.CheckNote(note, tempPrefix, "probe-"); err != nil {
			return err
		}
	}
	if err := s.fsys.Link(s.at(existing), s.at(name)); err != nil {
		return err
	}
	return s.syncFolder(name)
}
