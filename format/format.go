// Package format is the contract of a data format: how rows lie in bytes, in both directions. Each format has a folder of
// its own; a format knows nothing of the place that its bytes are read from or written to.
package format

import (
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/setting"
)

// Kind is an entry of the list of formats that a binary knows.
type Kind struct {
	Name string   // as in `format: csv`
	Exts []string // without dot; the first is given to what is written, all are recognised in what is read
	// Read makes the format of the options that the job's file has under its name. It asks for every option that there is,
	// whatever is given; what it makes is not used where an option was refused.
	Read func(o *Options) Format
}

// New makes the format. Unknown options and values out of range are errors, all of them at once.
func (k Kind) New(options map[string]any) (Format, error) {
	o := ReadOptions(k.Name, options)
	f := k.Read(o)
	if err := o.Err(); err != nil {
		return nil, err
	}
	return f, nil
}

// Options are those that the format has.
func (k Kind) Options() []setting.Key {
	o := ReadOptions(k.Name, nil)
	k.Read(o)
	return o.Known()
}

// Format is a format with its options. What it can do it shows by implementing Text or Table, and Writer.
type Format interface {
	Name() string
	// Ext is the extension of a file in this format, without dot.
	Ext() string
}

// Writer is a format that can be written.
type Writer interface {
	Format
	// NewEncoder begins a file. What it is given must not be written to by anybody else until Close.
	NewEncoder(w io.Writer, t Target) (Encoder, error)
}

// Warner is a Writer that knows which column types common readers reject.
type Warner interface {
	// Warnings returns messages for the user, each with a problem and its fix. schema may be nil.
	// truncating returns the job's flags that turn the columns of a nanosecond kind into microseconds, or nil.
	Warnings(schema *columnar.Schema, truncating func(columnar.Kind) []string) []message.Message
}

// Target says what a file to be written is.
type Target struct {
	Schema *columnar.Schema // no columns: records are copied unparsed
	// Head is for records copied unparsed: what comes before the first record, as in the source. That of a Joiner's files is the
	// heads of their groups, joined.
	Head []byte
	Meta [][2]string // names and values for formats that carry such; the order is kept
}

// Encoder writes one file, which is made of parts: several goroutines make one each, and one after another they are appended. The
// bytes written depend on the rows and on how they are cut into parts, and on nothing else.
type Encoder interface {
	// NewPart begins rows that come one after another. It may be called by several goroutines at once, after Close as well.
	NewPart() Part
	// Append writes a part that has ended, after those before it. The part may be of another encoder of the same Writer and schema. It is
	// not used by the caller any more. Append is called by one goroutine at a time, as Close is. After an error the encoder is only
	// thrown away.
	Append(p Part) error
	// Close writes what the format needs at the end. It is called at most once, and does not close the io.Writer.
	Close() error
}

// Part is some rows of a file that is written. It is used by one goroutine at a time. After an error it is only thrown away.
type Part interface {
	// Encode adds a batch of the target's schema. It does not keep the batch, but for its Data, which must stay as it is until the
	// next call has returned, or the part is appended.
	Encode(b *columnar.Batch) error
	// End does what is left to be done before the part is appended: what takes time is done here and in Encode, not in Append.
	End() error
	// Size is how many bytes Append will write of the part, which has ended.
	Size() int64
}

// Grouped is a Writer, or a stage.Stager, whose files are better if their parts are large.
type Grouped interface {
	// PartBytes is how many bytes of rows a part should have, about.
	PartBytes() int64
}

// Encode writes a batch as a part of its own.
func Encode(e Encoder, b *columnar.Batch) error {
	p := e.NewPart()
	if err := p.Encode(b); err != nil {
		return err
	}
	if err := p.End(); err != nil {
		return err
	}
	return e.Append(p)
}

// Checker is a Writer whose files have a structure that can be read back before anybody relies on them.
type Checker interface {
	// Check reads a finished file of size bytes back and fails unless it is whole and says that it has the schema's columns, and
	// rows rows. A schema without columns is that of a file whose records were copied.
	Check(r io.ReaderAt, size, rows int64, schema *columnar.Schema) error
}

// ErrShort says that more bytes are needed to answer.
var ErrShort = errors.New("more bytes are needed")

// Text is a format whose records lie one after another in a file, so that a file can be cut between two of them.
// All its methods may be called from several goroutines.
type Text interface {
	Format
	Splitter
	// Head measures what comes before the first record: a byte order mark, a header line. start is the beginning of a
	// file, all of it if whole. It answers ErrShort, unless whole, where start does not reach far enough.
	Head(start []byte, whole bool) (int, error)
	// SameHead tells whether two files' heads are equal in what they mean, so that records below either can be copied
	// below one.
	SameHead(a, b []byte) bool
	// CopyHead gives what of a head is written above records that are copied unparsed.
	CopyHead(head []byte) []byte
	// NewDecoder makes a decoder for records that stand below a head. Columns that the head lacks, or has twice, are a
	// *DataError.
	NewDecoder(r Reading) (Decoder, error)
	// Compression is how the files are compressed, as far as options say it.
	Compression() Compression
}

// Parsed is a Text that knows whether its options say something of values, or of which records there are: then they must be read, and
// cannot be copied as they are.
type Parsed interface {
	Parsed() bool
}

// Imitated is a Text whose dialect can be written. Likewise gives those of its options that a sink needs for that.
type Imitated interface {
	Likewise(options map[string]any) map[string]any
}

// Careful is a Text that can find records in a way that takes longer, so that one which is refused takes fewer others with it.
type Careful interface {
	Careful() Text
}

// Reading is what a decoder is made for.
type Reading struct {
	// Schema is the columns to read, by the names that they have in the source. No columns: records are left unparsed, and
	// only where they end is checked.
	Schema *columnar.Schema
	Head   []byte
	// Reject takes a record that the schema or the format refuses; its error ends the reading. nil: the first such record
	// does.
	Reject func(Rejected) error
	// Flawed, if not nil, takes a record that has invalid or missing values but is otherwise readable. The record stays in
	// the batch, with NULL for those values. It may be reported more than once, and may then still be rejected.
	Flawed func(Rejected)
	// Digest is what TableReader.Digest digests bytes by. nil: nobody asks for that.
	Digest func([]byte) string
	// Excludes, if not nil, reports whether no row within some bounds is wanted. These are two rows, with each column's
	// lower and upper bound, or NULL. A TableReader may then pass such rows, unless one of them would be refused.
	Excludes func(bounds *columnar.Batch) bool
	// Filter, if not nil, lets a TableReader leave values of unwanted rows NULL, unless it would refuse them.
	Filter *RowFilter
}

// RowFilter decides from some columns which rows are wanted.
type RowFilter struct {
	Columns []int // in Reading.Schema
	// Wanted sets wanted[i] to 1 if row i is, and otherwise to 0. The batch has only those columns filled.
	Wanted func(b *columnar.Batch, wanted []byte)
}

// Rejected is a record that was refused and left out of the batch.
type Rejected struct {
	Err      *DataError // offsets are in the file
	Record   int        // its number in what is decoded at once, from 0, others that are refused included
	From, To int        // where it lies in the chunk that was decoded; not set for formats that are no text
	Raw      []byte     // of formats that are no text, the columns that were read as a JSON object
}

// Splitter finds where records end. Every b begins at the start of a record, and has all of the file's bytes up to its
// end. The last record of a file may lack its line end: whoever reads files adds one.
type Splitter interface {
	// Last gives the end of the last whole record in b, 0 if there is none.
	Last(b []byte) int
	// After gives the end of the first record that ends at or after offset at (1 or more), 0 if b has none such.
	After(b []byte, at int) int
	// Rows gives the end of the record that is the max-th in b, or of the last whole one, and how many there are up to it.
	Rows(b []byte, max int) (end, rows int)
}

// Decoder turns whole records into a batch. It is used by one goroutine at a time.
type Decoder interface {
	// Decode fills out, resetting it first. It may change chunk in place, and out points into it, or into a copy with more
	// behind it. chunk begins at offset at of its file. A record that is refused is a *DataError whose Offset is in the
	// file, unless Reading.Reject takes it.
	Decode(chunk []byte, at int64, out *columnar.Batch) error
}

// Inferrer is a Text whose columns can be inferred.
type Inferrer interface {
	// NewSampler makes a sampler. Files of one source have heads of their own: AddHead tells of each, before its records.
	NewSampler() Sampler
}

// Untyped is an Inferrer whose values are texts, whatever they look like: a column of strings takes each of them.
type Untyped interface{ Untyped() }

// Sampler infers columns from records of a source's first files.
type Sampler interface {
	// AddHead begins a file. A head that is no head is a *DataError.
	AddHead(head []byte) error
	// Sample looks at whole records of a chunk, as Decode gets them. It may change chunk. A record that is refused is a *DataError,
	// the first one in the chunk; those behind it were looked at, too, so that whoever rejects such records can go on.
	Sample(chunk []byte, at int64) error
	// Columns gives the columns that hold every record seen, and no digit more: see Room. None is required. One that showed no value has
	// a type of the Kind 0.
	Columns() []columnar.Column
}

// Table is a format whose files say where their rows lie, so that rows are read by their number, and columns apart.
// All its methods may be called from several goroutines.
type Table interface {
	Format
	// OpenTable reads what a file of size bytes says of itself. A file that is damaged, or none of the format, is a
	// *DataError; an error of r is not.
	OpenTable(r io.ReaderAt, size int64) (TableFile, error)
}

// TableFile is an open file of a Table. Its methods may be called from several goroutines, if its io.ReaderAt may be.
type TableFile interface {
	// Columns gives the file's columns, each of the type that holds all its values. One of a type that cannot be read has
	// the Kind 0: it can be left out. So has one of no type, all of which is NULL: it can be read as any.
	Columns() []columnar.Column
	// Groups gives the runs of rows that a file is best cut between, in order.
	Groups() []Group
	// NewReader reads rows [from, to). The Reading's Head is not used. A column that the file lacks, or that cannot be cast
	// to the column's type, is a *DataError.
	NewReader(r Reading, from, to int64) (TableReader, error)
}

// Group is a run of rows of a TableFile.
type Group struct {
	Rows  int64
	Bytes int64 // that it takes in the file
}

// TableReader reads rows in order. It is used by one goroutine at a time.
type TableReader interface {
	// Next fills out with the next rows, resetting it first, and tells how many rows of the file were passed: those of out,
	// and those that were rejected or excluded. Rejected.Record counts within these. It passes at most max rows, 1 or more, and no more
	// than fit a batch of about BlockSize bytes. At the end it gives io.EOF. Data that is damaged is a *DataError.
	Next(max int64, out *columnar.Batch) (passed int64, err error)
	// Digest gives a digest of the bytes that the rows are made of which Next has passed since the beginning or the last call of
	// Digest. It depends on the file, on the columns, and on which rows these are; not on how they were read.
	Digest() string
	Close() error
}

// Joiner is a Table, and a Writer, whose files' groups can be copied into another file without being decoded. Then a group is what a
// record of text is: bytes that lie one after another in the Data of batches, wherever these are cut, below a head.
type Joiner interface {
	Table
	// Join gives the head that is for the groups of two heads. It is not ok if one file cannot have both.
	Join(a, b []byte) (head []byte, ok bool)
}

// Copyable is a TableFile that can perhaps be copied.
type Copyable interface {
	// Copy gives the file's groups as they are copied. They are nil where something of the file is not as copies need it: its rows must
	// be read, and whoever reads them tells what is wrong.
	Copy() (CopiedGroups, error)
}

// CopiedGroups are the groups of a TableFile as they are copied.
type CopiedGroups interface {
	// Head is what a Target needs to know of them.
	Head() []byte
	// Open gives the bytes of a group, by its number in TableFile.Groups, and how many they are. They take no more memory than is read
	// of them at once, but for what the file says of the group.
	Open(group int) (io.Reader, int64, error)
}

// Portable is an optional interface of CopiedGroups.
type Portable interface {
	// Portable reports whether common readers can read the groups as they are. If not, a new run
	// re-encodes the rows. A run that has already chosen passthrough continues with it.
	Portable() (bool, error)
}
