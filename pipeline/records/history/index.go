package history

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A job's index lets a run find the job's other recent exports without listing a destination. It is
// a series of notes, which are small records beside the data:
//
//	<root>/.clinkctl/index-<digest of the job's name>-<n>
//
// The notes are numbered from 1 and never change. A run adds a note before it begins. The notes only
// point to commit records, so losing them costs some checks, but never rows that a record protects.

const indexFormat = 1

// index is the index of one job name.
type index struct {
	Root stage.Notes
	Job  string
}

// IndexNote is one note of an index.
type IndexNote struct {
	Format int `json:"clinkctl_index"`
	Number int `json:"-"` // 0 if the index is empty

	// Runs holds the keyed runs that may be unfinished and the last that has finished, oldest first.
	Runs []IndexedRun `json:"runs,omitempty"`
	// Positions names the job's most recent incremental sequences.
	Positions []string `json:"positions,omitempty"`

	// Run and Sequence are set if an incremental run wrote the note. That run has accounted for the
	// keyed runs of all earlier notes.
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

// name returns the name of the index note with a number.
func (x index) name(number int) string {
	_, digest, _ := strings.Cut(runstate.DigestOf([]byte(x.Job)), ":")
	return fmt.Sprintf("%s/index-%.16s-%06d", stage.Hidden, digest, number)
}

// Read returns a note, or fs.ErrNotExist.
func (x index) Read(ctx context.Context, number int) (IndexNote, error) {
	data, err := x.Root.Note(ctx, x.name(number))
	return decodeIndexNote(number, data), err
}

// decodeIndexNote decodes the note with a number. A note that is damaged or has a newer format is
// returned empty, apart from its number.
func decodeIndexNote(number int, data []byte) (note IndexNote) {
	if json.Unmarshal(data, &note) != nil || note.Format != indexFormat {
		note = IndexNote{}
	}
	note.Number = number
	return note
}

// Last returns the last note, starting from the number hint, which may be wrong.
func (x index) Last(ctx context.Context, hint int) (IndexNote, error) {
	number, data, err := sinks.LastNote(ctx, x.Root, x.name, hint)
	if err != nil {
		err = fmt.Errorf("read the job's index: %w", err)
	}
	return decodeIndexNote(number, data), err
}

// Add writes a note under the number note.Number+1. It returns fs.ErrExist if another run was first.
func (x index) Add(ctx context.Context, note IndexNote) error {
	note.Format = indexFormat
	data, err := json.Marshal(note)
	if err != nil {
		return err
	}
	return x.Root.PutNote(ctx, x.name(note.Number+1), append(data, '\n'))
}

// Since returns the keyed runs that an incremental commit may not have accounted for. It reads
// backwards from note, which must be the last, to a note that the commit or an earlier run of its
// sequence wrote. current reports that it found such a note, and that no keyed run added one later.
func (x index) Since(ctx context.Context, note IndexNote, commit *runstate.Begun) (runs []IndexedRun, current bool, err error) {
	current = true
	for note.Number > 0 {
		for _, r := range note.Runs {
			if !slices.ContainsFunc(runs, func(o IndexedRun) bool { return o.Run == r.Run }) {
				runs = append(runs, r)
			}
		}
		if note.Sequence == commit.Sequence && note.Run <= commit.Run {
			return runs, current, nil
		}

		current = current && note.Sequence != ""
		if note.Number == 1 {
			break
		}
		if note, err = x.Read(ctx, note.Number-1); err != nil {
			break
		}
	}
	return runs, false, outcome.IgnoreAbsent(err)
}

// IsIndexed reports whether a directory has the index note with a number, and that announces a keyed run.
func IsIndexed(ctx context.Context, root stage.Notes, b *runstate.Begun, number int) (bool, error) {
	note, err := index{root, b.Job}.Read(ctx, number)
	return slices.ContainsFunc(note.Runs, func(r IndexedRun) bool { return r.Run == b.Run }), outcome.IgnoreAbsent(err)
}

const (
	// maxIndexed limits the unfinished runs and the positions that an index note carries over.
	maxIndexed = 8
	// IndexedFor is how long a run that has not committed stays in the index.
	IndexedFor = plan.DefaultMaxRun + plan.DefaultMaxDowntime + sinks.Recovery
)

// JobIndex is a new run's view of its job's index. The index only saves a scan, so a run continues
// if the index cannot be read or written.
type JobIndex struct {
	*Scanner
	ReadOnly bool
	Last     IndexNote // the last note; the caller removes the runs that need no further attention
	Current  bool      // an incremental run need not add a note

	root *features.Sink // the index's directory; nil if it does not exist or cannot be read
	read bool           // Read has tried to open root
}

// place returns where a job's index is stored: at the root of its first sink. ok is false if that
// root is an atomic directory, which holds a single export and so has no index.
func (x *JobIndex) place(p plan.Plan) (_ stage.Place, ok bool) {
	at := p.Sinks[0].Root()
	at.Passive = x.ReadOnly
	return at, !at.Set
}

// Read reads the last note, once. It reports whether the index's directory exists.
func (x *JobIndex) Read(ctx context.Context, p plan.Plan) bool {
	at, ok := x.place(p)
	if x.read || !ok {
		return x.root != nil
	}
	x.read = true

	root, err := x.Sinks.Open(ctx, at, false)
	if err != nil {
		return false // the directory is new, or adding a note reports the error
	}
	x.root = root

	// The job's latest journal has the number of a recent note, which shortens the search.
	hint := 0
	if runs, _ := x.Store.WorkingSet(p.Name); len(runs) > 0 && runs[len(runs)-1].Begun() != nil {
		hint = cmp.Or(outline.History(runs[len(runs)-1].Begun()), &plan.History{}).Index
	}

	x.Last, err = index{root, p.Name}.Last(ctx, hint)
	if err != nil {
		x.Log.Debug("continuing without the job's index", "error", err)
	}
	return true
}

// Since returns the keyed runs that an incremental commit may not have accounted for, and sets
// x.Current. It searches the index of the job that made the commit and, if the name differs, the
// index of p. sequence names the new run's sequence. Read must have found the index.
func (x *JobIndex) Since(ctx context.Context, p plan.Plan, commit *runstate.Begun, sequence string) (all []IndexedRun, err error) {
	for _, job := range slices.Compact([]string{commit.Job, p.Name}) {
		notes, last := index{x.root, job}, x.Last
		if job != p.Name {
			if last, err = notes.Last(ctx, 0); err != nil {
				return nil, err
			}
		}

		runs, current, err := notes.Since(ctx, last, commit)
		if err != nil {
			return nil, err
		}
		x.Current = current && commit.Sequence == sequence && len(runs) == 0
		slices.Reverse(runs)
		all = append(all, runs...)
	}
	return all, nil
}

// Announce adds a run that is about to begin to the index, so that the job's next run finds it even
// without its journal. It sets h.Index to the number of the last note. A failure is only logged.
func (x *JobIndex) Announce(ctx context.Context, p plan.Plan, b *runstate.Begun, h *plan.History) {
	x.Read(ctx, p)
	h.Index = x.Last.Number
	at, ok := x.place(p)
	upToDate := x.Current && !h.Moved
	if !ok || upToDate {
		return
	}

	var err error
	if x.root == nil {
		x.root, err = x.Sinks.Open(ctx, at, true)
	}

	// If another run takes the number first, a keyed run tries again after that run's note. An
	// incremental run must not, because it has not accounted for the note that won.
	notes := index{x.root, p.Name}
	for err == nil {
		err = notes.Add(ctx, x.Last.with(b))
		if !errors.Is(err, fs.ErrExist) || b.Position != nil {
			break
		}
		x.Last, err = notes.Last(ctx, x.Last.Number+1)
	}

	h.Index = x.Last.Number + 1
	if err != nil && !errors.Is(err, fs.ErrExist) {
		h.Index = x.Last.Number
		message.Warnf("not_recorded", "cannot write the job's index, so a run with another state may overlook this one; allow writing to %s there", stage.Hidden).
			Log(x.Log, "directory", at.To, "error", err)
	}
}

// with returns the note that follows this one and announces a run.
func (note IndexNote) with(b *runstate.Begun) IndexNote {
	note.Run, note.Sequence = "", ""
	if b.Position != nil {
		note.Run, note.Sequence = b.Run, b.Sequence
		others := slices.DeleteFunc(slices.Clone(note.Positions), func(name string) bool { return name == b.Sequence })
		note.Positions = append(others, b.Sequence)
	} else {
		note.Runs = append(slices.Clip(note.Runs), IndexedRun{Run: b.Run, Key: b.Key, Again: b.Again, Slot: b.Slot})
	}

	note.Runs = note.Runs[max(len(note.Runs)-maxIndexed, 0):]
	note.Positions = note.Positions[max(len(note.Positions)-maxIndexed, 0):]
	return note
}

// Close closes the index's directory. It ignores errors, because the notes are already durable.
func (x *JobIndex) Close() { _ = sinks.CloseAll([]*features.Sink{x.root}) }
