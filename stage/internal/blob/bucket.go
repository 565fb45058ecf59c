// Package blob holds the logic that the object store backends share.
//
// A Service turns a Bucket, a thin adapter over a vendor's SDK, into a sink, a source and a state
// store. GCS and Azure use all of it. S3 stages files and writes small objects differently, so it
// implements only Objects, and builds on Source, Directory, Destination and History.
//
// Every staged file has a staging object, .clinkctl/staged/RUN-UPLOAD. It holds either the data
// (GCS) or a record of data that is stored elsewhere (Azure). A file can be published only while
// that object exists. The proof of publication is an object at the final key with the file's random
// token, size and checksum; the reply to a commit is never trusted.
//
// The token is in the object's metadata: clinkctl-token on S3, and clinkctl_token elsewhere. The
// checksum is compared on GCS, and where an S3 server reports one. A file counts as gone if neither
// its staged data nor the object is found for ten seconds. Up to 16 files are published
// concurrently, or a sixteenth of a larger run's, up to 256 on S3 and 64 elsewhere.
//
// A probe before each run checks the server's behavior, including that it enforces preconditions.
// The tables of a run share the probe of their bucket, and the listings that find new directories
// and open uploads. Permissions can differ by prefix, so each directory is still read and written
// before the decision. For an Iceberg table's metadata directory, that write is a conditional one
// of its existing ID, which changes nothing.
package blob

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"regexp"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

// Objects reads and deletes the objects of a strongly consistent bucket or container. Its methods
// are safe for concurrent use and retry transient failures. Their errors hold no secrets, and wrap
// fs.ErrNotExist for a missing object. Those of Get also wrap ErrPrecondition or ErrArchived.
type Objects interface {
	Stat(ctx context.Context, key string) (Object, error)
	// Get reads length bytes from an offset, or to the end if length is negative.
	Get(ctx context.Context, key string, match Version, offset, length int64) (io.ReadCloser, error)
	Delete(ctx context.Context, key string, match Version) error
	List(ctx context.Context, q Query, visit func(Object) error) error
}

// Bucket is everything that a Service needs. The rules of Objects apply to all of its methods, and
// any of their errors may also wrap fs.ErrPermission or one of this package's errors.
type Bucket interface {
	SourceBucket
	Stager
}

// SourceBucket is what a Source needs.
type SourceBucket interface {
	Objects
	Put(ctx context.Context, key string, match Version, data []byte, metadata map[string]string) error
	// Copy copies one version of an object to a key that is free. Otherwise it returns ErrPrecondition.
	Copy(ctx context.Context, from Object, to string) error
}

// Stager stages and publishes files.
type Stager interface {
	// Upload starts to stage a file, without I/O. Cancelling ctx releases its resources.
	Upload(ctx context.Context, f File) Upload
	// Staged returns a file's staging object and whether all of the data is present.
	Staged(ctx context.Context, f File) (Staging, error)
	// Commit atomically creates the final object, and reports whether that removed the staging
	// object. It fails if the staging object is gone.
	Commit(ctx context.Context, f File, staging Object, match Version) (moved bool, err error)
	// Traits does no I/O. Its result is complete after the first Commit.
	Traits() Traits
	// Limits returns the deadlines of the destination at an address.
	Limits(ctx context.Context, at Address, now time.Time) (stage.Limits, error)
}

// Traits describe a server.
type Traits struct {
	Copies                bool // a repeated Commit publishes a file again if it has been removed
	EnforcesPreconditions bool // known without a test
}

// Upload stages one file.
type Upload interface {
	// Part stores a non-empty part; indexes start at 0. Calls overlap unless Service.Sequential.
	Part(ctx context.Context, index int, data []byte) error
	// Finish creates the staging object. It returns the file's Object.Checksum, if there is one.
	Finish(ctx context.Context, size int64) (checksum string, err error)
}

// Version is an object's generation or ETag. As an argument it is a precondition.
type Version string

// Preconditions other than an exact version.
const (
	Any    Version = ""
	Absent Version = "absent"
)

// Object is an object's metadata.
type Object struct {
	Key       string
	Size      int64
	Modified  time.Time
	Version   Version
	VersionID string            // names this version in a versioned bucket
	Checksum  string            // computed by the server; "" if it has none
	Metadata  map[string]string // with lowercase names
}

// Query selects the objects to list.
type Query struct {
	Prefix  string
	Shallow bool   // list a subdirectory as one key that ends in "/"
	From    string // this key and smaller ones may be omitted

	recordsOnly bool // see Directory.ListRecords
}

// File describes a staged file. Size, Parts and Checksum are zero until it is uploaded.
type File struct {
	Key, StagingKey string
	Upload          string // random ID of this copy
	ContentType     string
	Metadata        map[string]string // of the final object
	StagingMetadata map[string]string
	Size            int64
	Parts           int
	Checksum        string
}

// Staging is the state of a staged file.
type Staging struct {
	Object
	Damage string // what is wrong with the data; "" if it is intact
	// A bucket that records commit attempts in the staging object sets one of these.
	CommitStarted, NeverCommitted bool
}

// Metadata names. Azure allows no hyphens in them.
const (
	MetaPrefix = "clinkctl_"
	MetaRun    = MetaPrefix + "run"
	MetaSize   = MetaPrefix + "size" // of a staging object that does not hold the data itself
	metaName   = MetaPrefix + "name"
	metaToken  = MetaPrefix + "token"
)

// Errors of a Bucket.
var (
	ErrPrecondition = errors.New("precondition failed")
	ErrNoBucket     = error(cause.MissingBucket)
	ErrArchived     = errors.New("the object is archived")
)

// Error gives an error of some kind a message of its own.
type Error struct {
	Kind    error
	Message string
}

func (e *Error) Error() string { return e.Message }
func (e *Error) Unwrap() error { return e.Kind }

// A SAS signature and the ID of a resumable upload both grant access.
var secretParameter = regexp.MustCompile(`(?i)\b(sig|upload_id)=[^&\s"]+`)

// RequestError returns the error of a Bucket for an SDK's error. kind is nil unless the server's
// reply has a known meaning. A missing credentials file never counts as a missing object.
func RequestError(cause, kind error, message string) error {
	if kind == nil && !errors.Is(cause, fs.ErrNotExist) {
		kind = cause
	}
	return &Error{kind, secretParameter.ReplaceAllString(message, "$1=REDACTED")}
}
