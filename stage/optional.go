package stage

import (
	"context"
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/runstate"
)

// Interfaces that not every Sink has.
type (
	// Finder lists staged data of all runs, including those whose state is lost.
	Finder interface {
		Found(ctx context.Context) ([]Found, error)
		// Marks returns the names of all mark notes.
		Marks(ctx context.Context) ([]string, error)
	}
	// MarkLister lists the numbered slots of one key. Without it, slots are probed from 0, which
	// is correct only where notes cannot expire.
	MarkLister interface {
		// MarksWithPrefix returns the names of the mark notes that start with prefix, which
		// includes the Hidden directory.
		MarksWithPrefix(ctx context.Context, prefix string) ([]string, error)
	}
	// Restager is a Bytes backend that recognizes a published artifact by something other than
	// its content, such as a random token. Other backends rebuild artifacts with Create.
	Restager interface {
		// Restage is Create for a second copy of a lost artifact; a has a new attempt number. Once
		// either copy is published, Inspect must report Published for both handles, unless their
		// bytes differ. Publishing or aborting the lost handle must not affect the new copy.
		Restage(ctx context.Context, a runstate.Artifact, lost runstate.Handle) (ByteWriter, error)
	}
	// Recognizer identifies a published file from its metadata, which also works for archived
	// objects that cannot be read.
	Recognizer interface {
		// PublishedBy returns the run that wrote the file's current content, or "" if the metadata
		// does not say.
		PublishedBy(ctx context.Context, name string) (runstate.Token, error)
	}
	// Warner reports conditions that weaken durability but do not prevent a run.
	Warner interface {
		// Warnings is called once per new run, after Probe and Limits.
		Warnings() []message.Message
	}
	// Versioned is a destination that may keep object versions.
	Versioned interface {
		// Version returns a published artifact's version, or "" if versioning is off.
		Version(ctx context.Context, h runstate.Handle) (string, error)
	}
	// Limited is a destination where staged data or credentials expire.
	Limited interface {
		// Limits queries the destination. An error prevents the run from starting.
		Limits(ctx context.Context) (Limits, error)
	}
	// Set is a directory that is published atomically with all of one run's output. Until Appear,
	// published artifacts and notes are in a hidden sibling directory: Inspect, Visible and Note
	// see them there, and Sweep treats them as staged. Two processes may use a Set concurrently.
	Set interface {
		// Free returns ErrForeign if the directory exists and is not this run's.
		Free(ctx context.Context) error
		// Ready checks Free and durably creates the hidden directory. It is called only before the
		// decision.
		Ready(ctx context.Context) error
		// Appear durably renames the hidden directory into place. It is idempotent, and returns
		// ErrForeign rather than replace anything.
		Appear(ctx context.Context) error
		// Vanish atomically hides a run's published directory and then deletes the given files. If
		// the directory holds anything else, it stays and Vanish returns ErrUnlisted. An
		// interrupted call can be repeated.
		Vanish(ctx context.Context, run runstate.Token, files []string) error
		// Supersede lets the directory take the place of an earlier run's. It is called after Open and
		// before Probe, once per earlier run, and does no I/O. files are that run's artifacts, manifest
		// and marker. Free and Ready then accept its directory, but return ErrUnlisted if it holds
		// anything else. Appear swaps the directories, atomically if the destination can, and deletes
		// those files. The next Appear or Sweep finishes an interrupted deletion.
		Supersede(run runstate.Token, files []string)
	}
	// LinkChecker is a Directory whose subdirectories can be symbolic links.
	LinkChecker interface {
		// CheckLinks returns ErrLinked if a directory between the destination and one of the named
		// files is a link. Callers do not delete such files.
		CheckLinks(ctx context.Context, names []string) error
	}
	// NoteLinker can give a note a second name without using space, so that forget works on a
	// full disk.
	NoteLinker interface {
		// LinkNote durably creates the note name with the content of an existing one. It returns
		// fs.ErrExist if name is taken.
		LinkNote(ctx context.Context, existing, name string) error
	}
	// Prober checks a destination before a run starts.
	Prober interface {
		// Probe exercises the operations that the backend relies on, under a name unique to the
		// run, and cleans up. An error prevents the run from starting.
		Probe(ctx context.Context, run runstate.Token) error
	}
)

// ErrLinked is the error of LinkChecker.
var ErrLinked = errors.New("clinkctl does not delete through a symbolic link")

// Found describes a staged artifact.
type Found struct {
	Run   runstate.Token
	Name  string // of the artifact
	Since time.Time
	Parts int
	Bytes int64
}

// Limits are a destination's deadlines.
type Limits struct {
	Hold   time.Duration // minimum lifetime of staged data; 0 means unlimited
	HoldBy string        // the setting that imposes Hold, for messages
	Access time.Time     // when the credentials expire without renewal; zero if never or unknown

	Expiry   time.Duration // age at which marks are deleted and keys forgotten; 0 means never
	ExpiryBy string        // the setting that imposes Expiry, for messages

	Archive   time.Duration // age at which commit records are archived and cannot be read; 0 means never
	ArchiveBy string        // the setting that imposes Archive, for messages

	HoldAssumed   UnreadRules // if set, staged data may be deleted before Hold
	ExpiryAssumed UnreadRules // if set, marks may be deleted although Expiry is 0
}

// UnreadRules describes lifecycle rules that the credentials cannot read, and that the job has not
// replaced with the backend's holds option. The zero value means that nothing had to be assumed.
type UnreadRules struct {
	Backend    string // the name of the backend that was denied
	Permission string // what it would need
}
