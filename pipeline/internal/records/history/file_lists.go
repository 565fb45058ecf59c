package history

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A position of files is the sum of the commit records from its base on. So that a run need not read
// them all, consecutive ones are merged into a position list, named after the last of them:
//
//	<to>/.clinkctl/files-<run>    a fileList, encoded with gob and gzip
//
// A list decides nothing. If it is missing or damaged, its commit records are read instead.

// ListPrefix and a run's ID name a position list.
const ListPrefix = stage.Hidden + "/files-"

const (
	listFormat = 1
	// Lists span a power of fanIn commits, up to maxSpan, so a file is in at most five of them.
	fanIn   = 8
	maxSpan = 32768
	// renewAfter is the age at which a position's records are copied, before a cleanup reaches them.
	renewAfter = 3 * 24 * time.Hour
)

// fileList holds the files of consecutive commits. The names of its exported fields, and those of
// runstate.SourceFile, are stored. A new format may add fields, but must keep the types of these.
type fileList struct {
	Format  int
	Files   []runstate.SourceFile
	Commits int
	// The first commit's run and slot, and the run before it.
	First   runstate.Token
	Slot    int
	Follows runstate.Token

	note   string // the position list or commit record that it stands for
	merged bool   // note is a position list
}

func listOf(key publish.Key, b *runstate.Begun) fileList {
	return fileList{
		Files:   b.Position.Files,
		Commits: 1,
		First:   b.Run,
		Slot:    b.Slot,
		Follows: b.Follows,
		note:    slotname.At(key.ID(), b.Slot),
	}
}

// FileLists is the records that a position of files was read from.
type FileLists struct {
	home      *features.Sink
	last      runstate.Token
	lists     []fileList // newest first
	fromState bool       // a journal stands in for a missing record
}

// readLists reads the files of a commit's position. With an error, it returns the later ones.
func (scanner *Scanner) readLists(ctx context.Context, key publish.Key, last *runstate.Begun) (FileLists, error) {
	all := FileLists{home: features.Of(key.Home()), last: last.Run}
	for run, below := last.Run, last.Slot+1; below > last.Position.Base; {
		list, err := readList(ctx, all.home, run)
		switch {
		case err != nil || list.merged:
		case run == last.Run:
			list = listOf(key, last)
		default:
			list, err = listBefore(ctx, key, last.Position.Base, below)
		}
		if errors.Is(err, publish.ErrMarkMissing) && scanner.Store.FS != nil {
			if r := scanner.Store.Entry(last.Job, run); r.Committed() {
				list, err = listOf(key, r.Begun()), nil
				all.fromState = true
			}
		}
		if err != nil || list.Commits == 0 {
			return all, err
		}
		all.lists = append(all.lists, list)
		run, below = list.Follows, min(list.Slot, below-1)
	}
	return all, nil
}

// listBefore reads the last commit record in the slots from base up to below, if there is one.
func listBefore(ctx context.Context, key publish.Key, base, below int) (list fileList, err error) {
	for ; below > base && list.Commits == 0 && err == nil; below-- {
		err = key.Marks(ctx, below-1, below, func(m *publish.Mark) bool {
			list = listOf(key, m.State().Begun)
			return false
		})
	}
	return list, err
}

// readList returns the position list that ends with a run, or the zero value.
func readList(ctx context.Context, home stage.Notes, run runstate.Token) (fileList, error) {
	list := fileList{note: ListPrefix + string(run), merged: true}
	data, err := home.Note(ctx, list.note)
	if err != nil {
		return fileList{}, outcome.IgnoreAbsent(err)
	}
	if list.decode(data) != nil {
		return fileList{}, nil
	}
	if list.Format > listFormat {
		return fileList{}, outcome.Failf(outcome.NeedsIntervention, "",
			"position list %s has format %d, but this clinkctl supports up to %d; upgrade clinkctl",
			list.note, list.Format, listFormat)
	}
	return list, nil
}

func (list *fileList) decode(data []byte) error {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return err
	}
	if err := gob.NewDecoder(r).Decode(list); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r) // verifies the checksum
	return err
}

func (list fileList) encode() ([]byte, error) {
	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	err := errors.Join(gob.NewEncoder(w).Encode(list), w.Close())
	return data.Bytes(), err
}

// filesIn returns the latest record of each file in lists, which are newest first.
func filesIn(lists []fileList) map[string]runstate.SourceFile {
	size := 0
	for _, list := range lists {
		size += len(list.Files)
	}
	files := make(map[string]runstate.SourceFile, size)
	for _, list := range slices.Backward(lists) {
		for _, f := range list.Files {
			files[f.Path] = f
		}
	}
	return files
}

// Oldest returns the first run whose files were read.
func (all FileLists) Oldest() runstate.Token { return all.lists[len(all.lists)-1].First }

// Uses reports whether the position was read from a note.
func (all FileLists) Uses(note string) bool {
	return slices.ContainsFunc(all.lists, func(list fileList) bool { return list.note == note })
}

// Maintain writes a position list if one is due. A run that does not commit only renews old records.
func (all FileLists) Maintain(ctx context.Context, now time.Time, commits bool) error {
	switch {
	case len(all.lists) == 0 || all.lists[0].merged:
		return nil
	case all.fromState || all.olderThan(ctx, now.Add(-renewAfter)):
		return all.renew(ctx)
	case !commits:
		return nil
	}
	for span := maxSpan; span > 1; span /= fanIn {
		n, sum := 0, 0
		for ; n < len(all.lists) && all.lists[n].Commits < span; n++ {
			sum += all.lists[n].Commits
		}
		if sum >= span {
			_, err := all.merge(ctx, all.lists[:n])
			return err
		}
	}
	return nil
}

// olderThan goes by the modification time, as a cleanup does. The records in a table have none.
func (all FileLists) olderThan(ctx context.Context, limit time.Time) bool {
	if all.home.Remover == nil {
		return false
	}
	oldest, err := all.home.Remover.File(ctx, all.lists[len(all.lists)-1].note)
	return err == nil && oldest.ModTime.Before(limit)
}

// renew replaces the position's lists by one. Keeping them would take quadratic space.
func (all FileLists) renew(ctx context.Context) error {
	created, err := all.merge(ctx, all.lists)
	if !created || all.home.Remover == nil {
		return err
	}
	for _, list := range all.lists {
		if list.merged {
			_ = all.home.Remover.Remove(ctx, list.note) // without the permission, it is left to gc
		}
	}
	return nil
}

// merge stores the latest lists as one, unless another process was first.
func (all FileLists) merge(ctx context.Context, lists []fileList) (created bool, _ error) {
	first := lists[len(lists)-1]
	merged := fileList{
		Format:  listFormat,
		Files:   SortedFiles(filesIn(lists)),
		First:   first.First,
		Slot:    first.Slot,
		Follows: first.Follows,
	}
	for _, list := range lists {
		merged.Commits += list.Commits
	}
	data, err := merged.encode()
	if err == nil {
		err = all.home.PutNote(ctx, ListPrefix+string(all.last), data)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return false, fmt.Errorf("write the position list of run %s: %w", all.last, err)
	}
	return err == nil, nil
}
