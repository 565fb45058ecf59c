package runstate

import (
	"fmt"
	"maps"
	"slices"
)

// SameContent reports whether two handles describe the same bytes under the same name.
func (h Handle) SameContent(o Handle) bool {
	return h.sameNameAndRows(o) && h.Bytes == o.Bytes && h.Digest == o.Digest
}

func (h Handle) sameNameAndRows(o Handle) bool {
	return h.ID() == o.ID() && h.As == o.As && h.Rows == o.Rows
}

// Replaces reports whether h can be a rebuilt copy of lost. Its size and digest may differ.
func (h Handle) Replaces(lost Handle) bool {
	return h.sameNameAndRows(lost) && h.Attempt > lost.Attempt
}

func (s *State) checkRestaged(h Handle) error {
	if s.Decision != Commit {
		return fmt.Errorf("%s is restaged before the commit decision", h.Name)
	}
	if err := s.checkOpen(h.ID()); err != nil {
		return err
	}
	if old, _ := s.Handle(h.ID()); !h.Replaces(old) {
		return fmt.Errorf("%s is restaged with another name or number of rows, or without a new attempt", h.Name)
	}
	return nil
}

// WithRestaged returns a copy of s in which rebuilt handles have replaced those that have their IDs.
func (s *State) WithRestaged(handles []Handle) *State {
	changed := *s
	changed.Units = slices.Clone(s.Units)
	changed.Replaced = maps.Clone(s.Replaced)
	for _, h := range handles {
		changed.restage(h)
	}
	return &changed
}

func (s *State) restage(h Handle) {
	u := &s.Units[s.handles[h.ID()]]
	i := slices.IndexFunc(u.Handles, func(o Handle) bool { return o.ID() == h.ID() })
	if s.Replaced == nil {
		s.Replaced = map[HandleID][]Handle{}
	}
	s.Replaced[h.ID()] = append(s.Replaced[h.ID()], u.Handles[i])
	u.Handles = slices.Clone(u.Handles) // shared with the prepared record
	u.Handles[i] = h
}
