package file

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	idNote  = stage.IDNote
	idBytes = 16 // 128 bits
)

// openID learns which destination this is, and makes the id durable again: handles will speak of it. Of two processes that
// make one at the same time, the first to link it wins.
func (s *sink) openID(create bool) error {
	id, err := s.readID()
	if errors.Is(err, fs.ErrNotExist) {
		if err := s.recoverID(); err != nil {
			return err
		}
		id, err = s.readID()
	}
	if create && errors.Is(err, fs.ErrNotExist) {
		if err := s.makeID(); err != nil {
			return err
		}
		id, err = s.readID()
	}
	if err != nil {
		return err
	}
	s.id = id
	_, err = s.note(idNote)
	return err
}

// recoverID restores a lost ID from the marks, if there are any. Their names depend on it.
func (s *sink) recoverID() error {
	names, err := s.fsys.List(s.hidden())
	if err != nil {
		return err
	}
	identity, err := stage.RecoverIdentity(s.place.To, stage.Marks(names), func(name string) ([]byte, error) {
		return vfs.ReadFile(s.fsys, s.at(name))
	})
	if err != nil || identity == "" {
		return err
	}
	_, id, _ := strings.Cut(identity, ":")
	if !isID(id) {
		return stage.Refuse(fmt.Errorf("%s is missing and the commit records hold an invalid ID (%q); restore the file from a backup", s.at(idNote), identity))
	}
	if s.place.Passive {
		s.id = id
		return nil
	}
	if err := s.put(idNote, []byte(id+"\n")); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func (s *sink) makeID() error {
	id, err := s.randomHex()
	if err != nil {
		return err
	}
	err = s.put(idNote, []byte(cmp.Or(s.place.ID, stage.PortableID(id))+"\n"))
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	s.madeID = err == nil
	return err
}

// unmakeID removes the id that Open has made, for a destination that can hold nothing: nobody else can have staged there.
func (s *sink) unmakeID() error {
	names, err := s.fsys.List(s.hidden())
	if err != nil || !s.madeID || len(names) != 1 {
		return err
	}
	return s.remove(s.at(idNote))
}

func (s *sink) randomHex() (string, error) {
	var b [idBytes]byte
	if _, err := io.ReadFull(s.random, b[:]); err != nil {
		return "", fmt.Errorf("generate a random ID: %w", err)
	}
	return hex.EncodeToString(b[:]), nil
}

func (s *sink) readID() (string, error) {
	data, err := vfs.ReadFile(s.fsys, s.at(idNote))
	if err != nil {
		return "", err
	}
	id, ok := strings.CutSuffix(string(data), "\n")
	if !ok || !isID(id) {
		return "", fmt.Errorf("%s does not contain a valid ID; restore it from a backup, or write into it the payload \"id\" "+
			"that `clinkctl journal show` prints", s.at(idNote))
	}
	return id, nil
}

func isID(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == idBytes && s == strings.ToLower(s)
}

// check makes sure that what is under the destination's path is the destination with this id. An absence that is seen
// between two checks is an absence at that destination.
func (s *sink) check(id string) error {
	if s.place.Cleaned {
		return nil
	}
	is, err := s.readID()
	switch {
	case errors.Is(err, fs.ErrNotExist) && s.place.Passive:
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s has no %s; is its volume mounted?", stage.ErrElsewhere, s.home, idNote)
	case err != nil:
		return err
	case is != id:
		return fmt.Errorf("%w: %s has ID %s, expected %s; check that the right volume is mounted", stage.ErrElsewhere, s.home, is, id)
	}
	return nil
}
