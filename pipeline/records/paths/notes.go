package paths

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// directory is the subdirectory of metadata_to that holds the notes.
const directory = ".clinkctl-paths"

// note is a small immutable file. It lists either the paths that a job uses, or the former paths
// whose keys count for a path.
type note struct {
	Paths []address `json:"paths"`

	// Moved is set only in a job's note. It maps each path that was new in the note to its former
	// address.
	Moved map[string]address `json:"moved,omitempty"`

	number int // the place in the series, from 1; 0 if no note is stored
}

// series is the numbered notes about one job or path. Only the last note counts.
type series struct {
	opener *sinks.Opener
	at     stage.Place
	prefix string
}

// newSeries returns the series about a subject below base, which is a metadata_to. kind is "job" or
// "former", and subject identifies the job or the path.
func newSeries(opener *sinks.Opener, base stage.Place, kind, subject string) series {
	base.To = strings.TrimSuffix(base.To, "/") + "/" + directory
	_, digest, _ := strings.Cut(runstate.DigestOf([]byte(subject)), ":")
	return series{opener, base, fmt.Sprintf("%s/%s-%.16s-", stage.Hidden, kind, digest)}
}

func (s series) name(number int) string { return fmt.Sprintf("%s%06d", s.prefix, number) }

// last returns the last note, or the zero value if there is none. A permission error also counts as
// no note, because credentials may cover only a destination's own records.
func (s series) last(ctx context.Context) (n note, _ error) {
	err := s.opener.Peek(ctx, s.at, func(dir *features.Sink) error {
		number, data, err := sinks.LastNote(ctx, dir, s.name, 0)
		if err != nil || number == 0 {
			return err
		}

		n.number = number
		if err := json.Unmarshal(data, &n); err != nil {
			return stage.Refuse(fmt.Errorf("%s is damaged; restore or delete it: %w", s.name(number), err))
		}
		return nil
	})

	if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return n, nil
	}
	return n, outcome.DestinationFailure(s.at.To, fmt.Errorf("metadata_to: %w", err))
}

// add writes the note that follows last. It returns fs.ErrExist if another process was first.
func (s series) add(ctx context.Context, last, next note) error {
	data, err := json.Marshal(next)
	if err != nil {
		return err
	}

	dir, err := s.opener.Open(ctx, s.at, true)
	if err == nil {
		err = dir.PutNote(ctx, s.name(last.number+1), append(data, '\n'))
		err = errors.Join(err, dir.Close())
	}
	if err != nil {
		return fmt.Errorf("write to %s: %w", s.at.To, err)
	}
	return nil
}
