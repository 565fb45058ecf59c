// Package parquet reads and writes Apache Parquet files. Pages are made in the package page; what a file says of them is written by
// github.com/parquet-go/parquet-go.
//
// What is written has row groups of bounded size, page indexes, and statistics that hold by the order that the format's
// specification gives each type. Mapping says which physical and logical type a column's type has. A list is a group of the three
// levels that the specification asks for. By default, files have data pages of version 1 with PLAIN and dictionary encoding,
// which every reader decodes. With encodings: compact, they have pages of version 2, and also the delta encodings and
// BYTE_STREAM_SPLIT. The option compat writes uuid as plain bytes and time as a string.
//
// Within a release, the same rows in the same parts give the same bytes.
package parquet

import (
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/compress/lz4"

	"github.com/clinkctl/clinkctl/format"
)

// Kind is the format's entry in the list of formats.
func Kind() format.Kind {
	return format.Kind{Name: "parquet", Exts: []string{"parquet"}, Read: func(o *format.Options) format.Format { return readFormat(o) }}
}

const (
	// groupRows is how many rows a row group has at most: it is what an encoder holds in memory.
	groupRows = 1 << 20
	// partBytes is how many bytes of source a row group has, about: its rows take more room as columns than as text where they are
	// short, and should be in one row group all the same.
	partBytes = 24 << 20
	// A page has about pageBytes before compression; where there are many columns, less, but not less than minPage.
	pageBytes, minPage = 256 << 10, 16 << 10
	// fieldBytes is how many bytes of source a value has, about.
	fieldBytes = 8
)

// createdBy names the writer in a file's footer. Readers use it to recognize writers with known faults,
// so the number grows when such a fault is fixed. It is not the program's version.
const createdBy = "clinkctl version 5"

// Format is the format with its options. It is a format.Writer, a format.Grouped and a format.Checker.
type Format struct {
	codec      compress.Codec
	compat     bool
	compact    bool // encodings: compact
	iceberg    bool // see WithFieldIDs
	groupRows  int64
	groupBytes int64
	pageBytes  int64
	partBytes  int64
	reading    reading
	makers     *makers
}

// New makes the format from its options.
func New(options map[string]any) (*Format, error) {
	o := format.ReadOptions("parquet", options)
	f := readFormat(o)
	if err := o.Err(); err != nil {
		return nil, err
	}
	return f, nil
}

func readFormat(o *format.Options) *Format {
	compression := o.Choice("compression", "page compression codec", "zstd", "snappy", "gzip", "lz4_raw", "none")
	compat := o.Bool("compat", "write uuid as binary and time as string, for readers that lack these types, such as Spark 3.5")
	compact := o.Choice("encodings", "compatible writes version 1 data pages with PLAIN and dictionary encoding; compact writes smaller files, with version 2 pages, delta encodings and BYTE_STREAM_SPLIT, which some readers reject or misread",
		"compatible", "compact") == "compact"
	if compat && compact {
		o.Refuse("encodings", "cannot be compact with compat: true; remove one of them")
	}
	size := o.Size("row_group_bytes", "approximate maximum amount of source data per row group", partBytes, 1<<20, 1<<30)
	reading := readReading(o)
	codecs := map[string]compress.Codec{"zstd": &zstdCodec{}, "snappy": fastSnappy{&parquet.Snappy}, "gzip": &parquet.Gzip,
		"lz4_raw": &lz4.Codec{Level: lz4.Fastest}, "none": &parquet.Uncompressed}
	return &Format{codec: codecs[compression], compat: compat, compact: compact, makers: new(makers),
		groupRows: groupRows, groupBytes: 2 * size, partBytes: size, pageBytes: pageBytes, reading: reading}
}

// Name is "parquet".
func (*Format) Name() string { return "parquet" }

// Ext is "parquet".
func (*Format) Ext() string { return "parquet" }

// Temporary returns a writer of the same rows, for files that are only read back once.
func (f *Format) Temporary() format.Writer {
	quick := *f
	quick.codec = fastSnappy{&parquet.Snappy}
	quick.makers = new(makers)
	return &quick
}

// PartBytes is as format.Grouped has it: a part is a row group.
func (f *Format) PartBytes() int64 { return f.partBytes }

// NewEncoder begins a file. Without columns, it is one of row groups that are copied, and needs their head.
func (f *Format) NewEncoder(w io.Writer, t format.Target) (format.Encoder, error) {
	if t.Schema == nil || len(t.Schema.Columns) == 0 {
		if head, ok := readFields(t.Head); ok {
			return newCopier(w, head, t.Meta)
		}
		return nil, errors.New("parquet needs columns; declare the source columns")
	}
	var e *encoder
	err := guard(func() (err error) {
		e, err = newEncoder(f, w, t)
		return err
	})
	if err != nil {
		return nil, err
	}
	return e, nil
}

// guard makes panics of the library errors.
func guard(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("parquet: %v", p)
		}
	}()
	return f()
}
