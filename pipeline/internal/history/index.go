package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A job's index lets a run find the job's other recent exports without listing a destination:
//
//	<root>/.clinkctl/index-<digest of the job's name>-<n>
//
// The notes are numbered from 1 and never change. A run adds one before it begins. They only point to
// commit records, so losing them costs checks and never rows that a record protects.

const indexFormat = 1

// Index is the index of one job name.
type Index struct {
	Root stage.Notes
	Job  string
}

// IndexNote is one note of an Index.
type IndexNote struct {
	Format int `json:"clinkctl_index"`
	Number int `json:"-"` // 0 if the index is empty

	// Runs holds the keyed runs that may be unfinished and the last that has finished, oldest first.
	Runs []IndexedRun `json:"runs,omitempty"`
	// Positions names the job's most recent incremental sequences.
	Positions []string `json:"positions,omitempty"`

	// An incremental run sets these. It has accounted for the keyed runs of all earlier notes.
	Run      runstate.Token `json:"run,omitempty"`
	Sequence string         `json:"sequence,omitempty"`
}

// IndexedRun locates the commit record that a keyed run may have.
type IndexedRun struct {
	Run   runstate.Token `json:"run"`
	Key   string         `json:"key"`
	Again int            `json:"again,omitempty"`
	Slot  int            `json:"slot,omitempty"`
}

func (x Index) name(number int) string {
	_, digest, _ := strings.Cut(runstate.DigestOf([]byte(x.Job)), ":")
	return fmt.Sprintf("%s/index-%.16s-%06d", stage.Hidden, digest, number)
}

// Read returns a note, or fs.ErrNotExist. One that is damaged or of a newer format is empty.
func (x Index) Read(ctx context.Context, number int) (IndexNote, error) {
	var note IndexNote
	data, err := x.Root.Note(ctx, x.name(number))
	if err != nil || json.Unmarshal(data, &note) != nil || note.Format != indexFormat {
		note = IndexNote{}
	}
	note.Number = number
	return note, err
}

// Last returns the last note, by a doubling search from the number hint, which may be wrong.
func (x Index) Last(ctx context.Context, hint int) (last IndexNote, err error) {
	absent := math.MaxInt // the lowest number known to be free
	for number, step := max(hint, 1), 1; last.Number+1 < absent; step *= 2 {
		if note, err := x.Read(ctx, number); err == nil {
			last = note
		} else if absent = number; !errors.Is(err, fs.ErrNotExist) {
			return last, fmt.Errorf("read the job's index: %w", err)
		}
		if number = last.Number + step; absent < math.MaxInt {
			number = (last.Number + absent) / 2
		}
	}
	return last, nil
}

// Add writes the note after the one whose number it has. It returns fs.ErrExist if another run was first.
func (x Index) Add(ctx context.Context, note IndexNote) error {
	note.Format = indexFormat
	data, err := json.Marshal(note)
	if err != nil {
		return err
	}
	return x.Root.PutNote(ctx, x.name(note.Number+1), append(data, '\n'))
}

// Since returns the keyed runs that an incremental commit may not have accounted for, given the last
// note. current reports that it accounts for every note.
func (x Index) Since(ctx context.Context, note IndexNote, commit *runstate.Begun) (runs []IndexedRun, current bool, err error) {
	for current = true; note.Number > 0; {
		for _, r := range note.Runs {
			if !slices.ContainsFunc(runs, func(o IndexedRun) bool { return o.Run == r.Run }) {
				runs = append(runs, r)
			}
		}
		if note.Sequence == commit.Sequence && note.Run <= commit.Run {
			return runs, current, nil
		}
		if current = current && note.Sequence != ""; note.Number == 1 {
			break
		}
		if note, err = x.Read(ctx, note.Number-1); err != nil {
			break
		}
	}
	return runs, false, outcome.IgnoreAbsent(err)
}
