package runstate

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Base is the plan of one run, stored once so that this run and later ones need to store only their
// differences from it. It never changes, and refers to nothing else.
type Base struct {
	ID     BaseID
	Stored []byte // the plan, compressed with gzip
}

// BaseID names a base: <run>-<slot>-<digest of Base.Stored>. The run and slot are those that created it.
type BaseID string

var baseID = regexp.MustCompile(`^([0-9a-z]{24})-([0-9]{1,9})-[0-9a-f]{32}$`)

// Origin returns the run that created the base, and its slot. The run is "" if id is not valid.
func (id BaseID) Origin() (run Token, slot int) {
	parts := baseID.FindStringSubmatch(string(id))
	if parts == nil {
		return "", 0
	}

	slot, _ = strconv.Atoi(parts[2]) // the pattern has checked it
	return Token(parts[1]), slot
}

func newBase(run Token, slot int, stored []byte) *Base {
	_, digest, _ := strings.Cut(DigestOf(stored), ":")
	return &Base{ID: BaseID(fmt.Sprintf("%s-%d-%s", run, slot, digest)), Stored: stored}
}

// ChooseBase returns the base for a new run: previous, which an earlier slot of the same sequence has
// used, or else a new one. previous may be nil.
func ChooseBase(b *Begun, previous *Base) *Base {
	if previous != nil && isWorthKeeping(previous, b) {
		return previous
	}
	return newBase(b.Run, b.Slot, compress(b.Plan))
}

// isWorthKeeping reports whether the deltas against a base have so far cost less than a new base would.
// If deltas grow steadily, replacing it at that point minimizes the total size.
func isWorthKeeping(base *Base, b *Begun) bool {
	packed, err := packPlan(base, b.Plan)
	if err != nil {
		return false
	}

	_, firstSlot := base.ID.Origin()
	spent := (b.Slot - firstSlot) * len(packed) / 2
	return spent < len(base.Stored)
}

// BaseReader returns the Stored bytes of a base, or fs.ErrNotExist.
type BaseReader func(BaseID) ([]byte, error)

// Load reads a base and verifies its digest. Any error is a *BaseError.
func (read BaseReader) Load(id BaseID) (*Base, error) {
	run, slot := id.Origin()
	if run == "" {
		return nil, &BaseError{ID: id}
	}

	stored, err := read(id)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, &BaseError{ID: id, Err: err}
	}

	base := newBase(run, slot, stored)
	if base.ID != id {
		return nil, &BaseError{ID: id}
	}
	return base, nil
}

// BaseError reports that a journal's base cannot be loaded. The journal itself may be intact.
type BaseError struct {
	ID  BaseID
	Err error // of the failed read; nil if the base is missing or damaged
}

func (e *BaseError) Error() string {
	if e.Err != nil {
		return fmt.Sprintf("read the base plan %s: %v", e.ID, e.Err)
	}
	return fmt.Sprintf("the base plan %s is missing or damaged", e.ID)
}

func (e *BaseError) Unwrap() error { return e.Err }

// LostBase returns the base that an error shows to be missing or damaged, or "".
func LostBase(err error) BaseID {
	if e, ok := errors.AsType[*BaseError](err); ok && e.Err == nil {
		return e.ID
	}
	return ""
}

// BasesDir is the directory, beside those of a job's runs, that has a file for each of their bases.
const BasesDir = "bases"

// BasesOf returns the reader of the bases in a job's directory.
func BasesOf(fsys vfs.FS, jobDir string) BaseReader {
	return func(id BaseID) ([]byte, error) {
		return vfs.ReadFile(fsys, path.Join(jobDir, BasesDir, string(id)))
	}
}

// SaveBase makes a base, which may be nil, durable in a job's directory. It must precede anything that
// refers to the base. In a local state, the caller holds the job's lock.
func SaveBase(fsys vfs.FS, jobDir string, base *Base) error {
	if base == nil {
		return nil
	}

	dir := path.Join(jobDir, BasesDir)
	_, err := BasesOf(fsys, jobDir).Load(base.ID)
	if LostBase(err) != "" {
		err = writeBase(fsys, dir, base)
	}

	// If the file was there already, its writer may have died before these calls.
	if err == nil {
		err = errors.Join(fsys.SyncDir(dir), fsys.SyncDir(jobDir))
	}
	if err != nil {
		return fmt.Errorf("store the base plan: %w", err)
	}
	return nil
}

// writeBase creates or repairs a base's file, which gets its name only once its content is durable.
func writeBase(fsys vfs.FS, dir string, base *Base) error {
	name := path.Join(dir, string(base.ID))
	if objects, ok := fsys.(interface{ Replace(string, []byte) error }); ok {
		return objects.Replace(name, base.Stored)
	}

	if _, err := vfs.MkdirAll(fsys, dir); err != nil {
		return err
	}
	temporary := path.Join(dir, "new")
	if err := fsys.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := vfs.WriteNew(fsys, temporary, base.Stored); err != nil {
		return err
	}
	return fsys.Rename(temporary, name)
}
