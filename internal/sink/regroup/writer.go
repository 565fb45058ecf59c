// Package regroup divides rows among the files of their partitions. Rows that are scattered over many
// partitions are buffered, on disk if necessary, and then encoded one partition at a time. Each
// partition keeps its rows in source order.
package regroup

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// These decide where row groups and files end, as does the size of a stored row. A lost file is
// rebuilt only if its partition's files end at the same rows, so a change can prevent that.
const (
	maxDirect   = 4       // partitions that a part encodes as their rows arrive
	runBytes    = 4 << 20 // of rows that are sorted at once
	maxBuffered = 1 << 30 // bytes of rows after which all are written
	batchBytes  = 128 << 10
)

// memoryBytes is how much of a writer's buffered rows stays in memory.
const memoryBytes = 32 << 20

// Files is the destination of a Writer. The order of the calls to AppendPieces and Detach depends only
// on the parts, and they do not overlap.
type Files interface {
	// NewPiece returns an encoder for rows of a partition. It is called concurrently.
	NewPiece(key string) (format.Part, error)
	// AppendPieces writes ended pieces of distinct partitions, opening files as needed.
	AppendPieces(ctx context.Context, pieces []*Piece) error
	// Detach ends the file of the partition that was last appended to. The function that it returns
	// makes the file durable. That is called once, concurrently with calls about other partitions.
	Detach(key string) (finish func(context.Context) error)
}

// Finisher is optionally implemented by Files, so that many small files are created concurrently.
type Finisher interface {
	// AppendLast is AppendPieces and Detach for a partition's last piece, but may leave the opening
	// and writing of the file to the function that it returns.
	AppendLast(ctx context.Context, piece *Piece) (finish func(context.Context) error, err error)
}

// Config describes a Writer.
type Config struct {
	Files   Files
	Columns []columnar.Column

	PieceBytes   int64 // of rows before they are encoded
	MaxFileBytes int64 // 0 is unlimited
	MaxOpen      int   // files that Files keeps open
	Workers      int   // pieces to encode at once
	Width        int   // files to finish at once
	// Unbuffered encodes all rows as they arrive, for a single partition or a run that began that way.
	Unbuffered bool
	TempDir    string // see spill.Create
}

// Writer takes the parts of one checkpoint.
type Writer struct {
	Config
	room atomic.Int64 // see store

	mu     sync.Mutex // guards the next two fields
	stores []*store   // including those of parts that are not appended yet
	spares []*scratch

	rows     int64
	pending  map[string][]extent // by key, in source order
	appended []*store
	buffered int64 // bytes in appended
}

// scratch is the working memory of one goroutine.
type scratch struct {
	codec        rowCodec
	rows, sorted []byte
	indexes      []int32
	batch        columnar.Batch
}

// New returns a Writer, which the caller must close.
func New(cfg Config) *Writer {
	if cfg.MaxFileBytes > 0 { // a file ends between pieces, and text can be larger than stored rows
		cfg.PieceBytes = min(cfg.PieceBytes, cfg.MaxFileBytes/4)
	}
	w := &Writer{Config: cfg, pending: map[string][]extent{}}
	w.room.Store(memoryBytes)
	return w
}

// Append adds an ended part. Like Flush, it reports a buffered row that cannot be encoded as a
// *stage.RowError.
func (w *Writer) Append(ctx context.Context, p *Part) error {
	if err := w.write(ctx, p.keys[:len(p.pieces)], false); err != nil { // their earlier rows go first
		return err
	}
	if err := w.Files.AppendPieces(ctx, p.pieces); err != nil {
		return err
	}
	w.rows += p.rows
	if p.store == nil {
		return nil
	}
	p.store.firstRow = w.rows - p.rows
	for i, extents := range p.extents {
		w.pending[p.keys[i]] = append(w.pending[p.keys[i]], extents...)
	}
	w.appended = append(w.appended, p.store)
	w.buffered += p.store.inMemory + p.store.inFile
	if w.buffered < maxBuffered && !p.store.noSpace {
		return nil
	}
	return w.flush(ctx, len(w.pending) > w.MaxOpen)
}

// Flush writes the buffered rows and finishes their files. Other files stay open.
func (w *Writer) Flush(ctx context.Context) error { return w.flush(ctx, true) }

func (w *Writer) flush(ctx context.Context, finish bool) error {
	err := w.write(ctx, slices.Sorted(maps.Keys(w.pending)), finish)
	for _, s := range w.appended {
		s.close()
	}
	w.appended, w.buffered = nil, 0
	return err
}

// Close drops any buffered rows. No part may be in use.
func (w *Writer) Close() {
	for _, s := range w.stores {
		s.close()
	}
	w.spares = nil
}

func (w *Writer) newStore() *store {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &store{room: &w.room, dir: w.TempDir}
	w.stores = append(w.stores, s)
	return s
}

func (w *Writer) takeScratch() *scratch {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.spares) == 0 {
		return &scratch{}
	}
	s := w.spares[len(w.spares)-1]
	w.spares = w.spares[:len(w.spares)-1]
	s.rows = s.rows[:0]
	return s
}

func (w *Writer) releaseScratch(s *scratch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.spares = append(w.spares, s)
}
