package splitsink

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// ErrMisplaced means that a destination's records are not where the job looks for them.
var ErrMisplaced = stage.Refuse(errors.New("rows could be exported twice"))

// linkPrefix starts the ID of a data directory. It is "metadata" in hex, and must never change.
const linkPrefix = "6d65746164617461"

// recordNames describes what must be moved to carry a destination's records over.
const recordNames = "every " + stage.Hidden + " directory and _manifest-* file"

// Backends finds the backend of an address.
type Backends func(to string) (stage.Backend, error)

// Open opens any destination, with or without metadata_to, as stage.Backend.Open does.
func (b Backends) Open(ctx context.Context, at stage.Place, create bool) (*features.Sink, error) {
	switch {
	case Base(at.Reach).To == "":
		return b.openWhole(ctx, at, create)
	case at.Set: // a job cannot have both, so this is a search
		return nil, fmt.Errorf("atomic directory %s: %w", at.To, fs.ErrNotExist)
	case at.Ours:
		return nil, stage.Refuse(errors.New("a single file cannot be replaced with metadata_to, because that needs the manifests beside it; export to a directory or under a new name"))
	}
	records, err := b.openRecords(ctx, at, create)
	if err != nil {
		return nil, err
	}
	data, err := b.openData(ctx, at, records, create)
	if err != nil {
		return nil, errors.Join(err, records.Close())
	}
	return join(at, data, records), nil
}

// Locate returns a destination's metadata_to and the directory below it that holds its records. Both
// are zero unless metadata_to files those by the destination's path. It does no I/O.
func (b Backends) Locate(at stage.Place) (base, records stage.Place, err error) {
	if base := Base(at.Reach); base.To != "" {
		return base, Records(at), nil
	}
	backend, err := b(at.To)
	if err != nil || backend.MetadataTo == nil {
		return base, records, err
	}
	return backend.MetadataTo(at)
}

// directory opens one of the two directories of a sink.
func (b Backends) directory(ctx context.Context, at stage.Place, create bool) (*features.Sink, error) {
	s, err := b.open(ctx, at, create)
	if err == nil && s.Directory == nil {
		return nil, errors.Join(stage.Refuse(fmt.Errorf("%s does not support metadata_to", at.To)), s.Close())
	}
	return s, err
}

func (b Backends) open(ctx context.Context, at stage.Place, create bool) (*features.Sink, error) {
	backend, err := b(at.To)
	if err != nil {
		return nil, err
	}
	return features.Open(ctx, backend, at, create)
}

// openWhole opens a destination that holds its own records.
func (b Backends) openWhole(ctx context.Context, at stage.Place, create bool) (*features.Sink, error) {
	sink, err := b.open(ctx, at, create)
	if err != nil || !isLinked(sink) {
		return sink, err
	}
	err = fmt.Errorf("%s keeps its commit records elsewhere, and without them %w. Use a job file with its metadata_to, or move %s back from there",
		at.To, ErrMisplaced, recordNames)
	return nil, errors.Join(err, sink.Close())
}

// openRecords opens the records directory. That may be absent only if the data directory is unused.
func (b Backends) openRecords(ctx context.Context, at stage.Place, create bool) (*features.Sink, error) {
	if records, err := b.existing(ctx, Records(at)); records != nil || err != nil {
		return records, ofRecords(err)
	}
	if err := b.checkUnused(ctx, at, create); err != nil {
		if records, _ := b.existing(ctx, Records(at)); records != nil { // a concurrent run has made both
			return records, nil
		}
		return nil, err
	}
	records, err := b.directory(ctx, Records(at), create)
	return records, ofRecords(err)
}

// existing opens a directory if it has an ID, and otherwise returns nil.
func (b Backends) existing(ctx context.Context, at stage.Place) (*features.Sink, error) {
	sink, err := b.directory(ctx, at, false)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !stage.HasID(sink):
		return nil, sink.Close()
	}
	return sink, nil
}

// checkUnused fails if a data directory has records, of its own or elsewhere. With reset, it removes
// an ID without records, which a refused run leaves behind.
func (b Backends) checkUnused(ctx context.Context, at stage.Place, reset bool) error {
	place := Data(at)
	place.Passive = true
	data, err := b.directory(ctx, place, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer data.Close() // nothing is buffered
	manifests, err := data.Manifests(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	used := isLinked(data) || len(manifests) > 0
	err = data.Directory.Walk(ctx, stage.Hidden, func(e stage.Entry) { used = used || runRecord.MatchString(e.Name) })
	switch {
	case err != nil:
		return err
	case used:
		return misplaced(at, data)
	case reset && stage.HasID(data):
		return data.Directory.RemoveHidden(ctx, stage.IDNote)
	}
	return nil
}

// runRecord matches the notes that show a run: slots, done notes and the job's index.
var runRecord = regexp.MustCompile(`^` + regexp.QuoteMeta(stage.Hidden) + `/(key|done|index)-`)

// openData opens the data directory and checks its link. One that a consumer has removed is opened
// for reading, because the destination exists as long as its records do.
func (b Backends) openData(ctx context.Context, at stage.Place, records *features.Sink, create bool) (*features.Sink, error) {
	place := Data(at)
	place.ID = fmt.Sprintf("%s%.8x", linkPrefix, sha256.Sum256([]byte(idOf(records))))
	// A link to unusable records would refuse the corrected job. A member's root has been tested.
	if create && at.Run != "" && at.Under == "" {
		if err := b.probeBeforeLink(ctx, place, records); err != nil {
			return nil, err
		}
	}
	data, err := b.directory(ctx, place, create)
	if errors.Is(err, fs.ErrNotExist) && !create {
		place.Passive = true
		data, err = b.directory(ctx, place, false)
	}
	if err == nil && stage.HasID(records) && stage.HasID(data) && idOf(data) != place.ID { // without records, it is unused
		return nil, errors.Join(misplaced(at, data), data.Close())
	}
	return data, err
}

// probeBeforeLink tests the records directory if the data directory has no ID yet.
func (b Backends) probeBeforeLink(ctx context.Context, place stage.Place, records *features.Sink) error {
	place.Passive = true
	if data, _ := b.existing(ctx, place); data != nil { // creating it reports the error
		return data.Close()
	}
	return ofRecords(records.Prober.Probe(ctx, place.Run))
}

// misplaced explains why a data directory does not belong to the job's records directory.
func misplaced(at stage.Place, data *features.Sink) error {
	if isLinked(data) {
		return fmt.Errorf("the commit records of %s are not in %s, and without them %w. Restore the earlier metadata_to, or move the records there. "+
			"If they are lost, delete every %s directory below %[1]s to start again", at.To, Records(at).To, ErrMisplaced, stage.Hidden)
	}
	return fmt.Errorf("%s has commit records of its own, so with metadata_to %w. Remove that setting, or move %s below it to the same path below %s",
		at.To, ErrMisplaced, recordNames, Records(at).To)
}

func idOf(directory stage.Sink) string {
	_, id, _ := strings.Cut(stage.FolderOf(directory.Identity()), ":")
	return id
}

func isLinked(directory stage.Sink) bool { return strings.HasPrefix(idOf(directory), linkPrefix) }

// ofRecords attributes an error, which may be nil, to the records directory.
func ofRecords(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("metadata_to: %w", err)
}
