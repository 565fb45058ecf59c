package inbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// A renamed file keeps its writers, and a new file may take its name just before the rename. Notes in the
// archive therefore say what each recently moved file must be. A note is written before its moves, and is kept
// with the files, so neither a kill nor lost state hides a change.

const (
	notesDir = "/.clinkctl-moves"
	// watchTime is how long a file is watched. The first run after that time still checks it.
	watchTime = time.Hour
)

// watched is an entry of a note, which is a JSON object with the archived files' paths as its keys.
type watched struct {
	Bytes    int64     `json:"bytes"`
	Modified time.Time `json:"mtime"`
	Digest   string    `json:"digest,omitempty"`
	Moved    time.Time `json:"moved"`
}

// watch returns a finding for each watched file that has changed. It replaces the notes by one that has those
// files, the recent ones and the planned moves.
func (in *Inbox) watch(ctx context.Context, planned []*move) (findings []health.Finding, _ error) {
	dir, now := in.src.ArchiveTo+notesDir, in.env.Retry.Now()
	notes, err := in.list(ctx, glob.Escape(dir)+"/*.json")
	if err != nil {
		return nil, err
	}
	files, err := in.readNotes(ctx, notes)
	if err != nil {
		return nil, err
	}

	mustWrite := len(notes) > 1
	for _, name := range slices.Sorted(maps.Keys(files)) {
		change, err := in.describeChange(ctx, name, files[name])
		isGone := errors.Is(err, fs.ErrNotExist)
		switch {
		case err != nil && !isGone:
			return findings, err
		case change != "":
			findings = append(findings, changedInArchive(name, change))
		case now.Sub(files[name].Moved) > watchTime: // another process may be about to move one that is missing
			delete(files, name)
			mustWrite = true
		}
	}

	for _, m := range planned {
		if m.err == nil {
			files[m.to] = watched{Bytes: m.from.Size, Modified: m.from.ModTime, Digest: wholeDigest(m.file), Moved: now}
			mustWrite = true
		}
	}
	if !mustWrite {
		return findings, nil
	}
	return findings, in.replaceNotes(ctx, dir, notes, files)
}

// wholeDigest returns the digest of a stored file, if it is known.
func wholeDigest(f runstate.SourceFile) string {
	if sourcefiles.IsEntry(f.Path) {
		return ""
	}
	return f.Digest
}

// readNotes returns the latest entry for each file.
func (in *Inbox) readNotes(ctx context.Context, notes []string) (map[string]watched, error) {
	files := map[string]watched{}
	for _, note := range notes {
		r, err := in.store.Open(ctx, note, "", 0)
		if errors.Is(err, fs.ErrNotExist) { // another process has replaced it
			continue
		}
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(r)
		if err := errors.Join(err, r.Close()); err != nil {
			return nil, err
		}

		var entries map[string]watched
		_ = json.Unmarshal(text, &entries) // no move has followed a note that was cut short
		for relative, w := range entries {
			if name := in.src.ArchiveTo + "/" + relative; w.Moved.After(files[name].Moved) && fs.ValidPath(relative) {
				files[name] = w
			}
		}
	}
	return files, nil
}

func (in *Inbox) replaceNotes(ctx context.Context, dir string, notes []string, files map[string]watched) error {
	entries := map[string]watched{}
	for name, w := range files {
		entries[strings.TrimPrefix(name, in.src.ArchiveTo+"/")] = w
	}

	if len(entries) > 0 {
		id, err := runstate.NewToken(in.env.Retry.Now(), in.env.Random)
		if err != nil {
			return err
		}
		text, _ := json.Marshal(entries) // cannot fail
		if err := in.mover.Create(ctx, fmt.Sprintf("%s/%s.json", dir, id), text); err != nil {
			return err
		}
	}

	for _, note := range notes {
		if err := in.remove(ctx, note); err != nil {
			return err
		}
	}
	return nil
}

// describeChange says how an archived file differs from the exported one, or returns "".
func (in *Inbox) describeChange(ctx context.Context, name string, w watched) (string, error) {
	o, err := in.store.Stat(ctx, name)
	switch {
	case err != nil:
		return "", err
	case o.Size != w.Bytes:
		return fmt.Sprintf("it has %d bytes, but %d were exported", o.Size, w.Bytes), nil
	case o.ModTime.Equal(w.Modified):
		return "", nil
	}

	if digest, err := in.hash(ctx, o, o.Size); err != nil || digest == w.Digest {
		return "", err
	}
	return "it was modified", nil
}

func changedInArchive(name, change string) health.Finding {
	return health.Finding{
		Kind:     health.ChangedSource,
		File:     name,
		Count:    1,
		Cause:    "it has changed since it was exported and archived: " + change,
		Remedy:   "Once it is complete, move it back to the source under its original name, and run the job again",
		Evidence: change,
	}
}
