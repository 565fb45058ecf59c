package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ForgetNote records that the deletion of an export is in progress, and holds the export's manifest
// meanwhile. It is stored under the name that stage.ForgetNote returns.
type ForgetNote struct {
	Format    int        `json:"clinkctl_forget"`
	To        string     `json:"to"`        // directory of the listed files
	Published stage.File `json:"published"` // metadata of the manifest file
	Manifest  string     `json:"manifest"`
}

const forgetFormat = 1

// NewForgetNote returns the note for a manifest that has no file.
func NewForgetNote(to string, manifest []byte) ForgetNote {
	return ForgetNote{Format: forgetFormat, To: to, Manifest: string(manifest)}
}

// StoredManifest is a manifest, or a forget note with the manifest that it holds.
type StoredManifest struct {
	Name       string
	Forgetting runstate.Token    // the run, if this is a forget note
	Note       ForgetNote        // has only the format and text unless it was read from a forget note
	Manifest   *publish.Manifest // nil if Damage is set
	Damage     error             // why the content could not be decoded
}

// manifestPlace returns where a sink keeps its manifests.
func manifestPlace(s plan.Sink) stage.Place {
	if s.ManifestTo != nil {
		return s.ManifestTo.Place()
	}
	return s.Place()
}

// readManifests reads all manifests and forget notes of a sink, the notes first.
func readManifests(ctx context.Context, sink *features.Sink) ([]StoredManifest, error) {
	names, err := manifestNames(ctx, sink)
	if err != nil {
		return nil, err
	}
	return readNotes(ctx, sink, names, decodeManifest)
}

// manifestNames returns the sorted names of a sink's manifests and forget notes.
func manifestNames(ctx context.Context, sink *features.Sink) ([]string, error) {
	names, err := sink.Manifests(ctx)
	slices.Sort(names)
	return names, err
}

// readManifest reads one manifest. It returns nil without an error if the manifest is absent or
// damaged.
func readManifest(ctx context.Context, sink *features.Sink, name string) (*publish.Manifest, error) {
	stored, err := readNotes(ctx, sink, []string{name}, decodeManifest)
	if len(stored) == 0 {
		return nil, err
	}
	return stored[0].Manifest, nil
}

// decodeManifest decodes a manifest or a forget note. It reports invalid content in the result's
// Damage.
func decodeManifest(name string, text []byte) StoredManifest {
	m := StoredManifest{Name: name, Note: ForgetNote{Format: forgetFormat, Manifest: string(text)}}
	m.Forgetting, _ = stage.ParseForgetNote(name)

	// A forget note can be a plain manifest too: on a full disk, the note is a link to the manifest.
	m.Manifest, m.Damage = publish.ReadManifest(text)
	if m.Forgetting == "" || m.Damage == nil {
		return m
	}

	if err := json.Unmarshal(text, &m.Note); err != nil || m.Note.Format != forgetFormat {
		m.Damage = errors.Join(fmt.Errorf("not a forget note of format %d", forgetFormat), err)
		return m
	}
	m.Manifest, m.Damage = publish.ReadManifest([]byte(m.Note.Manifest))
	return m
}

// storedSlot is the content of a slot, a numbered note that only one run can create. It is a commit
// record, a tombstone that keeps a run from committing, or a claim that reserves a key for a run
// with several sinks.
type storedSlot struct {
	Name   string
	Commit *runstate.State // nil unless it is a commit record
	Fenced runstate.Token  // the run that a tombstone keeps from committing
	Damage error           // why the content could not be decoded
}

// readSlots reads all slots of a sink, or none if it cannot list them.
func readSlots(ctx context.Context, sink *features.Sink) ([]storedSlot, error) {
	names, err := slotNames(ctx, sink)
	if err != nil {
		return nil, err
	}

	decoder := slotDecoder{sink: sink}
	slots, err := decoder.read(ctx, names, nil)
	excuseExpired(slots)
	return slots, err
}

// slotNames lists the slots of all keys at a sink. It returns none if the sink is absent or cannot
// list them.
func slotNames(ctx context.Context, sink *features.Sink) (names []string, err error) {
	if sink.MarkLister != nil {
		names, err = sink.MarkLister.MarksWithPrefix(ctx, strings.TrimSuffix(stage.MarkNote(""), ".json"))
	} else if sink.Finder != nil {
		names, err = sink.Finder.Marks(ctx)
	}

	if errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	}
	return names, outcome.IgnoreAbsent(err)
}

// readNotes reads and decodes notes concurrently, and returns them in order. It omits those that
// have been deleted since they were listed.
func readNotes[T any](
	ctx context.Context, sink *features.Sink, names []string, decode func(name string, text []byte) T,
) (notes []T, err error) {
	found := make([]*T, len(names))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(sink.Wide())
	for i, name := range names {
		group.Go(func() error {
			text, err := sink.Note(ctx, name)
			if err == nil {
				found[i] = new(decode(name, text))
			}
			return outcome.IgnoreAbsent(err)
		})
	}
	err = group.Wait()

	for _, note := range found {
		if note != nil {
			notes = append(notes, *note)
		}
	}
	return notes, err
}

// SameArtifacts reports whether two manifests have the same key and files, ignoring object versions.
func SameArtifacts(a, b *publish.Manifest) bool {
	sameTable := func(x, y publish.ManifestTable) bool {
		return x.Table == y.Table && x.To == y.To && sameFiles(x.Artifacts, y.Artifacts)
	}
	return a.Key == b.Key && sameFiles(a.Artifacts, b.Artifacts) && slices.EqualFunc(a.Tables, b.Tables, sameTable)
}

// sameFiles reports whether two lists of files are equal apart from their object versions.
func sameFiles(a, b []publish.ManifestArtifact) bool {
	return slices.EqualFunc(a, b, func(x, y publish.ManifestArtifact) bool {
		x.Version = y.Version
		return x == y
	})
}
