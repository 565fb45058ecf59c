package format

import (
	"bufio"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/gunzip"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// Compression is how a whole file of text is compressed.
type Compression string

// The compressions. Bzip2 can only be read.
const (
	ByName       Compression = "auto" // as the file's name says
	Uncompressed Compression = "none"
	Gzip         Compression = "gzip"  // RFC 1952, of any number of members
	Zstd         Compression = "zstd"  // RFC 8878, of any number of frames
	Bzip2        Compression = "bzip2" // of any number of streams
)

// gzipNoEOF is Gzip, but accepts a bgzip file without its end-of-file marker. It can only be read.
const gzipNoEOF Compression = textinput.GzipNoEOF

// compressionExts are the extensions of compressed files; the first of each is given to what is written.
var compressionExts = []struct {
	ext string
	of  Compression
}{{"gz", Gzip}, {"gzip", Gzip}, {"zst", Zstd}, {"zstd", Zstd}, {"bz2", Bzip2}}

// CutCompression takes the extension of a compression off a file's name, and gives the compression.
func CutCompression(name string) (rest string, c Compression) {
	for _, e := range compressionExts {
		if rest := len(name) - len(e.ext) - 1; rest >= 0 && strings.EqualFold(name[rest:], "."+e.ext) {
			return name[:rest], e.of
		}
	}
	return name, Uncompressed
}

// Extension returns a file name's extension in lower case, without the dot or a compression suffix.
func Extension(name string) string {
	plain, _ := CutCompression(name)
	return strings.ToLower(strings.TrimPrefix(path.Ext(plain), "."))
}

// Of is the compression of a file of a name.
func (c Compression) Of(name string) Compression {
	if c != ByName {
		return c
	}
	_, c = CutCompression(name)
	return c
}

// Ext gives the extension of files of a format's extension that are so compressed: "csv.gz".
func (c Compression) Ext(ext string) string {
	for _, e := range compressionExts {
		if e.of == c {
			return ext + "." + e.ext
		}
	}
	return ext
}

// maxWindow is how far back, in bytes, a zstd frame may refer: what it takes in memory to read it. The zstd command has the
// same bound.
const maxWindow = 128 << 20

// NewReader reads what was compressed. Data that is damaged or ends early is a *DataError; an error of r is not. c is not
// ByName. Memory does not depend on the size of the data.
func (c Compression) NewReader(r io.Reader) (io.ReadCloser, error) {
	if c == Uncompressed {
		return io.NopCloser(r), nil
	}
	d := &decompressor{source: &sourceReader{r: r}, as: c}
	source := bufio.NewReaderSize(d.source, 256<<10)
	if _, err := source.Peek(1); err != nil {
		return nil, d.failed(err) // compressed, even nothing has some bytes
	}
	var err error
	switch c {
	case Bzip2:
		d.r = bzip2.NewReader(source)
	case Zstd:
		var z *zstd.Decoder
		if z, err = zstd.NewReader(source, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindow)); err == nil {
			d.r, d.close = z, z.Close
		}
	case Gzip, gzipNoEOF:
		var z *gunzip.Reader
		if z, err = gunzip.NewReader(source); err == nil {
			d.r, d.close = z, sync.OnceFunc(z.Release)
		}
	default:
		return nil, fmt.Errorf("unknown compression %q", c)
	}
	if err != nil {
		return nil, d.failed(err)
	}
	return d, nil
}

// sourceReader keeps the error of what it reads from, so that it is not taken for damage.
type sourceReader struct {
	r   io.Reader
	err error
}

func (s *sourceReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

type decompressor struct {
	r      io.Reader
	source *sourceReader
	as     Compression
	at     int64 // bytes given
	close  func()
}

func (d *decompressor) Read(p []byte) (int, error) {
	n, err := d.r.Read(p)
	d.at += int64(n)
	if err == gunzip.ErrNoEndMarker && d.as == gzipNoEOF {
		err = io.EOF
	}
	if err != nil && err != io.EOF {
		err = d.failed(err)
	}
	return n, err
}

// failed tells an error of the source from one of the data.
func (d *decompressor) failed(err error) error {
	if d.source.err != nil {
		return d.source.err
	}
	e := &DataError{Offset: d.at, Start: d.at, Reason: advice.Textf("the %s data is corrupt: %v", d.as, err), Advice: advice.Plain("fetch or regenerate the file")}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF):
		e.Reason = advice.Textf("the %s data is truncated", d.as)
	case errors.Is(err, gunzip.ErrNoEndMarker):
		e.Reason = advice.Textf("the gzip data is truncated: %s", err.Error())
		e.Advice = advice.Textf("fetch or regenerate the file or, if its writer omits that marker, use %s",
			advice.Flags("--compression "+string(gzipNoEOF)))
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		e.Reason = advice.Textf("the zstd data needs a window of more than %d MiB", maxWindow>>20)
		e.Advice = advice.Plain("compress it again without --long or --ultra")
	case d.at == 0:
		e.Reason = advice.Textf("the file is not %s: %v", d.as, err)
		e.Advice = advice.Textf("set the source's compression option to none, gzip, zstd or bzip2, as in %s; for the output, use %s",
			advice.Flags("--compression none"), advice.Flags("--output-compression"))
	}
	return e
}

func (d *decompressor) Close() error {
	if d.close != nil {
		d.close()
	}
	return nil
}

// zstdWindow is how far back a zstd frame that is written refers, in bytes: as far as one of the zstd command's default level.
const zstdWindow = 2 << 20

// Compressor compresses files, one after another or several at once, and keeps what one file took for the next: it is megabytes, and
// each file's own would be garbage faster than it is collected.
type Compressor struct {
	Compression
	pool *sync.Pool // of resetter; nil: it cannot be written
}

// resetter is a gzip.Writer or a zstd.Encoder.
type resetter interface {
	io.WriteCloser
	Reset(io.Writer)
}

// NewCompressor makes the Compressor of a compression.
func NewCompressor(c Compression) Compressor {
	switch c {
	case Gzip:
		return Compressor{c, &sync.Pool{New: func() any { return gzip.NewWriter(nil) }}}
	case Zstd:
		return Compressor{c, &sync.Pool{New: func() any {
			z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true), zstd.WithZeroFrames(true),
				zstd.WithWindowSize(zstdWindow))
			if err != nil {
				panic(err) // of options that cannot be
			}
			return z
		}}}
	}
	return Compressor{c, nil}
}

// NewWriter compresses what is written to it. Equal data is compressed to equal bytes. Whoever writes closes it, once, which does not
// close w.
func (c Compressor) NewWriter(w io.Writer) (io.WriteCloser, error) {
	if c.pool == nil {
		return nil, fmt.Errorf("compression %q cannot be written; use gzip or zstd", c.Compression)
	}
	z := c.pool.Get().(resetter)
	z.Reset(w)
	return &pooledWriter{z, c.pool}, nil
}

// pooledWriter gives its compressor back when it is closed. One that nobody closes is garbage.
type pooledWriter struct {
	resetter
	pool *sync.Pool
}

func (p *pooledWriter) Close() error {
	err := p.resetter.Close()
	p.Reset(nil) // lets the file go
	p.pool.Put(p.resetter)
	p.resetter = nil
	return err
}

// ReadCompression reads the option compression of a format of text. auto, for a file to be written, is none.
func ReadCompression(o *Options) Compressor {
	return NewCompressor(Compression(o.Choice("compression", "file compression; auto detects it from a source's extension (.gz, .zst, .bz2) or content, and means none for a sink; bzip2 is read-only, as is gzip_no_eof, which accepts bgzip files without an end-of-file marker",
		string(ByName), string(Uncompressed), string(Gzip), string(Zstd), string(Bzip2), string(gzipNoEOF))))
}
