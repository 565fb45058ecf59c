package sqldb

import (
	"context"
	"encoding/binary"
	"io"
	"math"
	"time"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
	"github.com/clinkctl/clinkctl/stage"
)

// Database is a read-only session that connects on first use. Only Read is called concurrently.
type Database interface {
	// Begin takes a snapshot and returns the relation's columns.
	Begin(ctx context.Context, r Relation) ([]Field, error)
	// End releases the snapshot and its locks.
	End(ctx context.Context) error
	// Query returns a small result.
	Query(ctx context.Context, query string, args ...string) (dbconn.Result, error)
	// Partition divides a relation into 1 to n parts.
	Partition(ctx context.Context, r Relation, n int) ([]Part, error)
	// Read streams the given columns from the snapshot until ctx ends.
	Read(ctx context.Context, r Relation, fields []Field) (Rows, error)
	// Horizon returns a time such that later snapshots contain every commit before it: the
	// server's clock, or a replica's replay position. It is called outside a snapshot.
	Horizon(ctx context.Context) (time.Time, error)
	// Cursor describes a field as an incremental cursor.
	Cursor(f Field) Cursor
	io.Closer
}

// Sampler is a Database whose column types depend on the values.
type Sampler interface {
	// Sample returns the fields with types that fit their values in the given number of leading
	// rows. A type has Kind 0 if it cannot be determined.
	Sample(ctx context.Context, r Relation, fields []Field, rows int64) ([]Field, error)
}

// Part is a subset of a relation's rows that one reader reads.
type Part struct {
	Where    string // a SQL condition; "" selects all rows
	Rows     int64  // estimate; 0 if unknown
	RowBytes int64  // the average stored size of a row; 0 if unknown
}

// Rows is a running query.
type Rows interface {
	// Append appends the cells of the next row, encoded as by AppendCell. It returns io.EOF only
	// after the server has confirmed that the result is complete.
	Append(data []byte) ([]byte, error)
	// Close is called after the context of Read has been cancelled.
	Close()
}

// Field is a result column and the way to decode it.
type Field struct {
	Name   string
	Type   columnar.Type
	Decode DecodeFunc
	Unseen bool         // the type was inferred without any value; see columnar.Column
	Source typemap.Type // the database's own type
	Wire   string       // the type in format.WireRows whose form the cells have, or ""
	// As returns the field to read for a wanted column, which is then cast if its type still
	// differs. It may be nil.
	As  func(want columnar.Column) Field
	Own any // connector-specific
}

// DecodeFunc appends a non-NULL cell, which starts at offset at of the batch's Data, to v. After
// an error it must leave v unchanged.
type DecodeFunc func(v *columnar.Vector, cell []byte, at uint32) *BadValue

// BadValue is a value that does not fit its column's type.
type BadValue struct {
	Value, Reason string
	Advice        advice.Text
}

// Unfit returns a BadValue for a value that a string column would accept. It has no advice, because
// the decoder adds advice that suits the job.
func Unfit(value, reason string) *BadValue {
	return &BadValue{Value: value, Reason: reason}
}

// nullCell is the length that marks a cell as NULL. A cell is one value of a row, encoded as a
// big-endian 32-bit length followed by that many bytes. A NULL cell has no bytes.
const nullCell = math.MaxUint32

// AppendCell appends a value to data as a length-prefixed cell. A nil value is NULL.
func AppendCell(data, cell []byte) []byte {
	if cell == nil {
		return binary.BigEndian.AppendUint32(data, nullCell)
	}
	return append(binary.BigEndian.AppendUint32(data, uint32(len(cell))), cell...)
}

// NextCell reads the cell that starts at offset. It returns the cell's value, which is nil for NULL,
// the offset of that value in data, and the offset of the next cell.
func NextCell(data []byte, offset uint32) (cell []byte, at, next uint32) {
	n, at := binary.BigEndian.Uint32(data[offset:]), offset+4
	if n == nullCell {
		return nil, at, at
	}
	return data[at : at+n], at, at + n
}

// DecodeBytes is the DecodeFunc for binary values and for text that the server has validated.
func DecodeBytes(v *columnar.Vector, cell []byte, at uint32) *BadValue {
	v.AddSpan(columnar.Span{Off: at, Len: uint32(len(cell))})
	return nil
}

// DecodeText returns the DecodeFunc for the text form of a scalar type.
func DecodeText(t columnar.Type) DecodeFunc {
	switch t.Kind {
	case columnar.Binary:
		return DecodeBytes
	case columnar.String, columnar.JSON:
		return func(v *columnar.Vector, cell []byte, at uint32) *BadValue {
			if !utf8.Valid(cell) {
				return &BadValue{Value: string(cell), Reason: "is not valid UTF-8", Advice: advice.DeclareAs("binary")}
			}
			return DecodeBytes(v, cell, at)
		}
	}

	return func(v *columnar.Vector, cell []byte, _ uint32) *BadValue {
		if err := v.Parse(t, cell); err != nil {
			return Unfit(string(cell), err.Error())
		}
		return nil
	}
}

// Refusef returns a configuration error.
func Refusef(format string, args ...any) error { return stage.Refuse(advice.Errorf(format, args...)) }
