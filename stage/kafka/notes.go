package kafka

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// PutNote appends the note and then reads the log to learn whether it came first. It needs no
// transaction, so a crash leaves nothing open and rivals cannot starve each other.
func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := stage.CheckNote(name); err != nil {
		return err
	}
	if s.log.note(name) == nil {
		offset, err := s.appendNote(ctx, name, data)
		if err != nil {
			return fmt.Errorf("write %s to topic %s: %w", name, s.metadataTopic, err)
		}
		if err := s.log.readTo(ctx, offset+1); err != nil || slices.Contains(s.log.note(name), offset) {
			return err
		}
		if s.log.note(name) == nil {
			return fmt.Errorf("topic %s has lost the acknowledged record at offset %d", s.metadataTopic, offset)
		}
	}
	return fmt.Errorf("%s: %w", name, fs.ErrExist)
}

// appendNote returns the offset of the note's last record.
func (s *sink) appendNote(ctx context.Context, name string, data []byte) (int64, error) {
	var nonce [12]byte
	if _, err := io.ReadFull(s.random, nonce[:]); err != nil {
		return 0, err
	}
	p, err := s.newProducer(ctx)
	if err != nil {
		return 0, err
	}
	defer p.close()
	size := max(min(s.log.topic.maxBytes, 1<<20)/2, 1)
	for n := 0; len(data) > size; n, data = n+1, data[size:] {
		p.send(s.log.record(fmt.Sprintf("chunk/%x/%d", nonce, n), data[:size]))
	}
	if err := p.flush(); err != nil {
		return 0, err
	}
	last := s.log.record(fmt.Sprintf("note/%x/%s", nonce, name), data)
	p.send(last)
	if err := p.flush(); err != nil {
		return 0, err
	}
	return last.Offset, nil
}

func (s *sink) Note(ctx context.Context, name string) ([]byte, error) {
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := s.log.refresh(ctx); err != nil {
		return nil, err
	}
	offsets := s.log.note(name)
	if offsets == nil {
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	var data []byte
	for _, offset := range offsets {
		records, _, err := s.log.fetch(ctx, offset, 1)
		if err != nil {
			return nil, err
		}
		if len(records) == 0 || records[0].Offset != offset {
			return nil, fmt.Errorf("read %s: offset %d of topic %s has been deleted", name, offset, s.metadataTopic)
		}
		data = append(data, records[0].Value...)
	}
	return data, nil
}

func (s *sink) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	names, err := s.notesWithPrefix(ctx, prefix)
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, stage.Hidden+"/")
	}
	return stage.Marks(names), err
}

func (s *sink) notesWithPrefix(ctx context.Context, prefix string) (names []string, err error) {
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := s.log.refresh(ctx); err != nil {
		return nil, err
	}
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	for name := range s.log.notes {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// note returns the offsets of a note's pieces, or nil if none has been read.
func (l *metadataLog) note(name string) []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.notes[name]
}
