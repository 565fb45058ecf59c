package blob

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/runstate"
)

// Condition implements stage.Conditional. After a copy, the staging object still exists, so a retry
// cannot tell a file that a consumer has taken from one that was never published.
func (s *sink) Condition() string {
	if s.bucket.Traits().Copies {
		return "barring removal of a file before its manifest appears"
	}
	return ""
}

// Warnings implements stage.Warner.
func (s *sink) Warnings() []message.Message {
	if !s.bucket.Traits().Copies {
		return nil
	}
	return []message.Message{message.Warnf(message.OfDestination, "the server of %s://%s lacks or denies objects.move, so files are published by copying, "+
		"and one that a consumer removes at once may be published twice; allow storage.objects.move, or make consumers wait for the manifest",
		s.at.Scheme, s.at.Bucket)}
}

// Review implements stage.Reviewer. It warns about the first questionable name only.
func (s *sink) Review(_ context.Context, handles []runstate.Handle, _ []string) ([]message.Message, error) {
	if s.naming.Review == nil {
		return nil, nil
	}
	for _, h := range handles {
		if warning := s.naming.Review(s.at.Key(h.Final())); warning != "" {
			return []message.Message{message.Warnf(message.OfDestination, "%s: %s", s.at.String(), warning)}, nil
		}
	}
	return nil, nil
}
