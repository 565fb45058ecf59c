package sftp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// checkName fails unless a run may publish the single file.
func (s *sink) checkName(ctx context.Context, run runstate.Token) error {
	name := s.place.File
	where := s.place.To + "/" + name
	taken, err := s.method().find(ctx, name)
	switch {
	case err != nil:
		return err
	case !s.place.Ours && taken == nil:
		return nil
	case !s.place.Ours:
		err := advice.Errorf("%s already exists. Wait until the receiver has collected it, use --overwrite to correct its key, give each key its own name, or set %s to replace a file that clinkctl wrote", where, advice.Value("replace", "ours"))
		return stage.Refuse(cause.FileExists.Mark(err))
	}
	by, err := s.lastWriter(ctx, name, taken, run)
	switch {
	case err != nil:
		return err
	case by > run:
		return fmt.Errorf("%w: %s was written by run %s; if a retry fails too, check the machines' clocks", stage.ErrOvertaken, where, by)
	case by == "" && taken != nil:
		return fmt.Errorf("%w: no manifest matches %s, so it is unreadable, modified or not written by clinkctl; move it away and retry", stage.ErrForeign, where)
	}
	return nil
}

// claim reports whether a delivery may take its name from the present file, which may be nil, or else
// the later run whose delivery it must not undo.
func (s *sink) claim(ctx context.Context, d delivery, present *namenode.Info) (free bool, later runstate.Token, err error) {
	if !d.Replace {
		return present == nil, "", nil
	}
	a, _ := runstate.ParseName(d.Name) // parseHandle has checked it
	by, err := s.lastWriter(ctx, d.Final(), present, a.Run)
	if by > a.Run {
		return false, by, err
	}
	return present == nil || by != "", "", err
}

func superseded(name string, by runstate.Token) stage.Evidence {
	return stage.Evidence{State: stage.Published, Detail: fmt.Sprintf("%s was superseded by the later run %s", name, by)}
}

// lastWriter returns a later run that has delivered a name, even if the receiver has collected its
// file. Otherwise it returns the run that wrote the present file, which may be nil, or "".
func (s *sink) lastWriter(ctx context.Context, name string, present *namenode.Info, run runstate.Token) (runstate.Token, error) {
	content, err := s.content(ctx, name, present)
	if err != nil {
		return "", err
	}
	manifests, err := s.Manifests(ctx)
	if err != nil {
		return "", err
	}
	slices.Sort(manifests)
	for _, note := range slices.Backward(manifests) {
		by, err := runstate.ParseManifestName(note)
		if err != nil || (by <= run && present == nil) {
			continue
		}
		data, err := s.records.Note(ctx, note)
		if unlessAbsent(err) != nil {
			return "", err
		}
		files := stage.RecordedAs(data, name)
		overtaken := by > run && len(files) > 0
		if overtaken || slices.Contains(files, content) {
			return by, nil
		}
	}
	if present == nil {
		return "", nil
	}
	return s.committedBy(ctx, name, content)
}

// committedBy searches the commit records, for a run that has no manifest yet or any more.
func (s *sink) committedBy(ctx context.Context, name string, content stage.Recorded) (last runstate.Token, _ error) {
	marks, err := s.Marks(ctx)
	for _, note := range marks {
		data, err := s.records.Note(ctx, note)
		if unlessAbsent(err) != nil {
			return "", err
		}
		if by, files := stage.MarkedAs(data, name); slices.Contains(files, content) {
			last = max(last, by)
		}
	}
	return last, err
}

// content downloads a file to identify it. It returns the zero value for one that is absent or unreadable.
func (s *sink) content(ctx context.Context, name string, f *namenode.Info) (stage.Recorded, error) {
	if f == nil || f.Dir {
		return stage.Recorded{}, nil
	}
	if known, ok := s.contents.Load(*f); ok {
		return known.(stage.Recorded), nil
	}
	digest, err := s.digest(ctx, s.path(name), f.Size)
	if err != nil {
		return stage.Recorded{}, unlessDenied(err)
	}
	content := stage.Recorded{Bytes: f.Size, Digest: digest}
	if time.Since(f.ModTime) > time.Minute { // a newer file can change and keep its time
		s.contents.Store(*f, content)
	}
	return content, nil
}

func unlessAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) && !errors.Is(err, stage.ErrElsewhere) {
		return nil
	}
	return err
}
