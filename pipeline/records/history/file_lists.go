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

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The position of a job that reads files is the set of files that it has exported. That is the sum
// of the commit records from the base on, which is the last record that lists every file. So that a
// run need not read them all, consecutive records are merged into a position list, which is named
// after the last of their runs:
//
//	<to>/.clinkctl/files-<run>    a fileList, encoded with gob and gzip
//
// A list only saves requests. If it is missing or damaged, its commit records are read instead.

// ListPrefix starts the name of a position list. A run's ID follows it.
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
	Commits int // the number of commits that the list covers
	// The first commit's run and slot, and the run before it.
	First   runstate.Token
	Slot    int
	Follows runstate.Token

	note   string // the name of the position list or commit record that holds the files
	merged bool   // note is a position list
}

// listOf returns the file list of a single commit.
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
	home      *features.Sink // the sink that stores the commit records and lists
	last      runstate.Token // the run whose position was read
	lists     []fileList     // newest first
	fromState bool           // a journal stands in for a missing record
}

// readLists reads the files of a commit's position, going back from that commit to the base. With an
// error, it returns the newer lists that it has read so far.
func (scanner *Scanner) readLists(ctx context.Context, key publish.Key, last *runstate.Begun) (FileLists, error) {
	all := FileLists{home: features.Of(key.Home()), last: last.Run}

	// run is the newest commit that is still unread. Its slot has a lower number than below.
	for run, below := last.Run, last.Slot+1; below > last.Position.Base; {
		list, err := readList(ctx, all.home, run)
		switch {
		case err != nil || list.merged:
		// The commit record is needed only if no position list ends with the run.
		case run == last.Run:
			list = listOf(key, last)
		default:
			list, err = listBefore(ctx, key, last.Position.Base, below)
		}

		// The run's journal can stand in for a missing commit record.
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

// listBefore returns the files of the last commit record in the slots from base to below-1. It
// returns the zero value if none of those slots holds a commit.
func listBefore(ctx context.Context, key publish.Key, base, below int) (list fileList, err error) {
	for ; below > base && list.Commits == 0 && err == nil; below-- {
		err = key.Marks(ctx, below-1, below, func(m *publish.Mark) bool {
			list = listOf(key, m.State().Begun)
			return false
		})
	}
	return list, err
}

// readList returns the position list that ends with a run, or the zero value if the list is missing
// or damaged. A list in a newer format is an error.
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
		return fileList{}, outcome.Failf(outcome.NeedsIntervention, nil,
			"position list %s has format %d, but this clinkctl supports up to %d; upgrade clinkctl",
			list.note, list.Format, listFormat).Because(cause.Damaged)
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

	// Reading to the end verifies the gzip checksum.
	_, err = io.Copy(io.Discard, r)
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

// Uses reports whether the position was read from the position list or commit record with a name.
func (all FileLists) Uses(note string) bool {
	return slices.ContainsFunc(all.lists, func(list fileList) bool { return list.note == note })
}

// Maintain writes a position list if one is due. commits says whether the calling run will commit.
// If not, Maintain only renews records that are old or missing.
func (all FileLists) Maintain(ctx context.Context, now time.Time, commits bool) error {
	switch {
	case len(all.lists) == 0 || all.lists[0].merged:
		return nil
	case all.fromState || all.olderThan(ctx, now.Add(-renewAfter)):
		return all.renew(ctx)
	case !commits:
		return nil
	}

	// Find the largest span that the newest, smaller lists fill together, and merge those lists. For
	// example, eight commit records become a list of 8, and eight such lists become a list of 64.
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

// olderThan reports whether the position's oldest record was written before limit. It goes by the
// modification time, as a cleanup of old files does. Records in a table have no such time, and never
// count as old.
func (all FileLists) olderThan(ctx context.Context, limit time.Time) bool {
	if all.home.Directory == nil {
		return false
	}
	oldest, err := all.home.Directory.File(ctx, all.lists[len(all.lists)-1].note)
	return err == nil && oldest.ModTime.Before(limit)
}

// renew merges all of the position's records into one new list. It then deletes the earlier position
// lists, because keeping them would take quadratic space.
func (all FileLists) renew(ctx context.Context) error {
	created, err := all.merge(ctx, all.lists)
	if !created || all.home.Directory == nil {
		return err
	}

	for _, list := range all.lists {
		if list.merged {
			_ = all.home.Directory.Remove(ctx, list.note) // without the permission, it is left to gc
		}
	}
	return nil
}

// merge stores the given lists, which must be the position's newest, as one position list. It
// returns false without an error if another process has written that list first.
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
