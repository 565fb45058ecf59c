// Package stage defines the contract of a sink: a destination that can hold a durable, invisible
// write and commit it later.
//
// An artifact is staged (Open, Append, Prepare) and its handle is journaled. After the run's
// decision it is either published or aborted. The process can die between any two steps, and
// another must be able to continue with only the handle. Package stagetest has the conformance
// tests that every backend runs.
//
// Every [Sink] that receives rows is a [Directory] or a [Table], and a table that receives captured
// changes is a [Mirror]. The other interfaces of sinks are optional.
package stage

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
)

// Stager stages rows.
type Stager interface {
	// Open starts an artifact. It must not be visible to readers of the destination.
	Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (Writer, error)
}

// Writer stages one artifact as a sequence of parts. It ends with one call of Prepare or Discard;
// Discard also follows a failed Prepare. Only NewPart may be called concurrently.
type Writer interface {
	// NewPart returns a buffer that encodes consecutive rows.
	NewPart() format.Part
	// Append adds a finished part. The part may come from another Writer with the same Stager and
	// schema.
	Append(ctx context.Context, p format.Part) error
	// Size returns the bytes written so far.
	Size() int64
	// Prepare makes the artifact durable but not visible. On success, any process with the handle
	// and credentials must be able to publish it.
	Prepare(ctx context.Context) (runstate.Handle, error)
	// Discard deletes the staged data. Sweep removes anything it leaves behind.
	Discard(ctx context.Context) error
}

// Write appends a batch as one part.
func Write(ctx context.Context, w Writer, b *columnar.Batch) error {
	p := w.NewPart()
	if err := p.Encode(b); err != nil {
		return err
	}
	if err := p.End(); err != nil {
		return err
	}
	return w.Append(ctx, p)
}

// Bytes stages files in any format. Formatted turns it into a Stager.
type Bytes interface {
	Create(ctx context.Context, a runstate.Artifact) (ByteWriter, error)
}

// ByteWriter stages one file, with the lifecycle of a Writer. It is not used concurrently, and a
// short write is an error.
type ByteWriter interface {
	io.Writer
	// Prepare is like Writer.Prepare. rows and digest describe the bytes written.
	Prepare(ctx context.Context, rows int64, digest string) (runstate.Handle, error)
	Discard(ctx context.Context) error
}

// ReadBack is a ByteWriter whose content can be read before Prepare. Reading bytes that are no
// longer available returns errors.ErrUnsupported.
type ReadBack interface {
	ReadBack() (r io.ReaderAt, size int64, err error)
}

// Transcoder is a ByteWriter that stages other bytes than it is given, as encryption does. Prepare gets no
// digest, and its handle describes the staged bytes.
type Transcoder interface {
	// Staged returns the number of staged bytes. It is called after Prepare.
	Staged() int64
}

// State is the observed state of an artifact.
type State int

// The states that Inspect reports.
const (
	Staged    State = iota + 1 // complete and invisible
	Published                  // visible and verified as ours; staged leftovers may remain
	Gone                       // confirmed to be neither staged nor published
	Foreign                    // another file has the artifact's name
)

func (s State) String() string {
	return [...]string{"unknown", "staged", "published", "gone", "foreign"}[s]
}

// Evidence is the result of an inspection.
type Evidence struct {
	State  State
	Detail string // what was found and where, for messages
	// NeverPublished is set with Gone if the destination proves that the artifact was never
	// visible, such as by a damaged upload that is still in progress. The artifact is then
	// rebuilt automatically. Absence is no proof: a consumer may have removed the file.
	NeverPublished bool
	// InDoubt is set with Gone if consumers normally remove files as they arrive. No command is then
	// suggested as the next step, since only the consumer knows whether to send the file again.
	InDoubt bool
}

// Inspector observes artifacts without modifying anything.
type Inspector interface {
	// Inspect returns the state of an artifact. A failed request, or a destination other than the
	// one in the handle, must be an error and never Gone.
	Inspect(ctx context.Context, h runstate.Handle) (Evidence, error)
}

// Publisher commits and aborts artifacts. Both methods must be idempotent, safe after a crash in
// either, and safe when two processes call them concurrently.
type Publisher interface {
	// Publish makes a staged artifact durably visible and removes its staged data. It never
	// overwrites a foreign file. If the artifact is already published, it still syncs and cleans
	// up. A nil error is not proof of publication; only Inspect is.
	Publish(ctx context.Context, h runstate.Handle) error
	// Abort deletes a staged artifact, so that it can never be published. If it is already
	// published, Abort changes nothing and returns ErrPublished.
	Abort(ctx context.Context, h runstate.Handle) error
}

// Notes stores small immutable metadata files, such as manifests and marks.
type Notes interface {
	// PutNote creates a note atomically and durably if it is absent. Otherwise it returns
	// fs.ErrExist and leaves the note unchanged.
	PutNote(ctx context.Context, name string, data []byte) error
	// Note reads a note and makes it durable, so that the caller can act on it. It returns
	// fs.ErrNotExist only if the destination confirms that the note is absent.
	Note(ctx context.Context, name string) ([]byte, error)
}

// Sink is an open destination. It must be safe for concurrent use. Close waits for calls in flight
// and rejects later ones; see Gate.
type Sink interface {
	Inspector
	Publisher
	Notes

	// Visible returns the sorted names of a run's published artifacts; at a Table, those that have a
	// complete receipt. folders is the partition pattern of runstate.SinkID, or AllFolders. Other
	// directories need not be searched.
	Visible(ctx context.Context, run runstate.Token, folders string) ([]string, error)
	// Manifests returns the names of all manifests and forget notes.
	Manifests(ctx context.Context) ([]string, error)
	// Sweep removes the staged data that a crash has left of a run, except that of the live handles.
	// It must not touch other runs.
	Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error

	// Identity uniquely identifies the destination, normally by a random ID stored there.
	Identity() string
	io.Closer
}

// Errors that the commit protocol acts on. Backends wrap them.
var (
	// ErrPublished means that an artifact to be aborted is already published.
	ErrPublished = errors.New("the file is already published")
	// ErrForeign means that another file has an artifact's name.
	ErrForeign = errors.New("the name is already in use")
	// ErrRestage, from Publish, means that the destination will never accept this staged copy. If
	// Inspect still reports Staged, the artifact is rebuilt from the source.
	ErrRestage = errors.New("the staged file must be uploaded again")
	// ErrUnpublishable, while staging, means that the artifact could never be published under its
	// name. The run is aborted.
	ErrUnpublishable = Refuse(errors.New("files cannot be published in this directory"))
	// ErrUnlisted means that a directory to be deleted holds files that its manifest omits.
	ErrUnlisted = errors.New("it contains files that its manifest does not list")
	// ErrElsewhere means that the destination's identity has changed, for example because a volume
	// is not mounted.
	ErrElsewhere = errors.New("the destination has been replaced since the run started")
	// ErrRefused means that the configuration is invalid or unsupported, so a retry cannot help.
	ErrRefused = errors.New("unusable destination")
)

// Refuse marks err as ErrRefused without changing its text.
func Refuse(err error) error {
	if err == nil || errors.Is(err, ErrRefused) {
		return err
	}
	return refusal{err}
}

type refusal struct{ error }

func (r refusal) Unwrap() error        { return r.error }
func (r refusal) Is(target error) bool { return target == ErrRefused }
