// Package source defines the contract of a source connector. A source is divided into splits, a
// Reader cuts a range of a split into blocks, and Decoders turn blocks into rows in parallel.
package source

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// ErrChanged reports that the source differs from what the run has already read.
var ErrChanged = errors.New("the source has changed")

// Fingerprint identifies the content of a source.
type Fingerprint struct {
	Digest  string          // identifies an export that has no key
	Content string          // like Digest, but ignores modification times
	Own     json.RawMessage // connector-specific; journaled and passed to Reopen
	Bytes   int64           // size of the source
}

// Opener opens sources. It holds no resources.
type Opener interface {
	// Find resolves and fingerprints a source for a new run. It returns fs.ErrNotExist if the
	// source is absent.
	Find(ctx context.Context, p plan.Plan) (Source, Fingerprint, error)
	// Reopen opens the source of an existing run from its journaled fingerprint and splits, without
	// matching the glob again. If the metadata has changed, it verifies the digests of the kept
	// ranges and returns ErrChanged on a mismatch.
	Reopen(ctx context.Context, p plan.Plan, own json.RawMessage, splits []runstate.Split, kept []runstate.Range) (Source, error)
}

// Inventory is an Opener whose sources may consist of files.
type Inventory interface {
	// Files returns the files in a Fingerprint.Own, or nil if it has none.
	Files(own json.RawMessage) []File
	// List returns the files that a plan's glob matches, without reading them or setting Content.
	List(ctx context.Context, p plan.Plan) ([]File, error)
	// Hash reads files and sets their Digest.
	Hash(ctx context.Context, p plan.Plan, files []runstate.SourceFile) error
}

// File describes one source file.
type File struct {
	runstate.SourceFile
	Content string    // as in Fingerprint
	Ends    [2]string // digests of its first and last block, which do not depend on its path
}

// LayoutLister is a source whose files may differ in their columns.
type LayoutLister interface {
	// Layouts returns the distinct lists of column names that the files have.
	Layouts(ctx context.Context) ([]Layout, error)
}

// Layout is the columns of some files.
type Layout struct {
	Names []string
	File  string // the first that has them
	Count int    // of all that do
}

// Source is an open source. It must be safe for concurrent use.
type Source interface {
	// Split divides the source into independently readable pieces. It is called once per run, and
	// its result is journaled.
	Split(ctx context.Context) ([]runstate.Split, error)
	// Head returns the header that passthrough mode writes to each file. It fails if the source
	// lacks a column of the plan.
	Head(ctx context.Context) ([]byte, error)
	// Infer returns the columns, from the source's schema or a sample of its rows.
	Infer(ctx context.Context) ([]columnar.Column, error)
	// Copies reports whether the whole source can be copied without decoding; see Plan.Copied.
	Copies(ctx context.Context) (bool, error)
	// Size estimates the stored bytes of a range, for progress and load balancing.
	Size(r runstate.Range) int64
	// Open reads a range of a split.
	Open(ctx context.Context, r runstate.Range) (Reader, error)
	// Check verifies that ranges already read are unchanged, like Reopen. It is called before each
	// unit is journaled and before the decision, so it should read data only if metadata changed.
	Check(ctx context.Context, ranges []runstate.Range) (warnings []message.Message, err error)
}

// Step describes how far one Block advances a Reader.
type Step struct {
	To    int64 // position after the block; unchanged inside an indivisible row group
	Bytes int64 // source bytes counted toward the checkpoint; 0 inside such a group
	Rows  int64 // source records; required only if the limit bounds rows
	Read  int64 // progress, in the units of Source.Size
	Size  int64 // approximate bytes in memory

	Filtered int64 // those of the records that were skipped, because the plan's filter excludes them
}

// Rejected is a bad record. Only plans with RejectsBadRows or KeepsFlawed produce them.
type Rejected struct {
	Err *format.DataError // includes the location
	Raw []byte            // the original record; nil for binary formats

	Before int  // the number of the batch's rows that precede it
	Kept   bool // it is the batch's next row, with NULL for its invalid values; see Plan.KeepsFlawed
}

// Reader reads one range of a split. Only NewDecoder may be called concurrently.
type Reader interface {
	// Next returns the next records within limit, or io.EOF at the end of the range. Block
	// boundaries must depend only on the data, the position and limit. reuse is nil or a block of
	// the same source whose memory may be recycled.
	Next(ctx context.Context, limit format.Limit, reuse Block) (Block, error)
	// NewDecoder returns a decoder for one goroutine. Both it and the decoder must keep working
	// after Close.
	NewDecoder() (Decoder, error)
	// Digest returns the digest of the data read since Open or the previous call. A table that is
	// read in key ranges returns their boundaries instead.
	Digest() string
	Close() error
}

// Block is a sequence of undecoded records. One goroutine owns it at a time.
type Block interface{ Step() Step }

// Decoder converts blocks to rows. It is not used concurrently.
type Decoder interface {
	// Decode fills b with the block's rows in the plan's columns. b may refer to memory of the
	// block and the decoder.
	Decode(ctx context.Context, block Block, b *columnar.Batch) ([]Rejected, error)
	// Place adds the source location to a data error about a row of the last decoded batch. It
	// returns other errors unchanged.
	Place(ctx context.Context, err error) error
}
