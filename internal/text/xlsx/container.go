package xlsx

import (
	"archive/zip"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/klauspost/compress/flate"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/setting"
)

// Neither the decompressed parts that are read nor a sheet's text may exceed maxBytes, or spill.MaxExpanded.
const maxBytes = 1 << 30

// searchBytes is how much of a part is read at once if little of it may be needed.
const searchBytes = 4 << 10

// compoundMagic starts a Compound File, the container of .xls files and of encrypted workbooks.
const compoundMagic = "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"

// container is the zip archive of a workbook. It decompresses only the parts that are read.
type container struct {
	parts       map[string]*zip.File // by partKey
	limit, left int64                // in decompressed bytes
}

// partKey is equal for all spellings of a part's name.
func partKey(name string) string { return strings.ToLower(strings.ReplaceAll(name, `\`, "/")) }

// openContainer refuses other formats without decompressing anything.
func openContainer(file *spill.Buffer) (*container, error) {
	magic := make([]byte, len(compoundMagic))
	if _, err := file.ReadAt(magic, 0); err == nil && string(magic) == compoundMagic {
		return nil, refuse("the workbook is encrypted or in the old .xls format", "save it as .xlsx without a password")
	}
	archive, err := zip.NewReader(file, file.Size())
	if err != nil {
		return nil, refuse("the file is not an XLSX workbook, or is incomplete", "copy it again or, if it is text, use %s", advice.Flags("--from-format csv"))
	}
	archive.RegisterDecompressor(zip.Deflate, func(r io.Reader) io.ReadCloser {
		return flate.NewReader(bufio.NewReaderSize(r, 32<<10))
	})

	limit := min(maxBytes, spill.MaxExpanded(file.Size()))
	c := &container{parts: map[string]*zip.File{}, limit: limit, left: limit}
	for _, part := range archive.File {
		if part.Name == "content.xml" || part.Name == "xl/workbook.bin" {
			return nil, refuse("the workbook is in the .ods or .xlsb format", "save it as .xlsx")
		}
		c.parts[partKey(part.Name)] = part
	}
	return c, nil
}

// visitor is called at the start of an element.
type visitor func(*scanner) error

// elements calls visit for each element of a part, and verifies the part's checksum. visit may
// consume the element.
func (c *container) elements(ctx context.Context, name string, visit visitor) error {
	part := c.parts[partKey(name)]
	if part != nil && part.UncompressedSize64 > uint64(c.left) {
		return tooLarge(c.limit)
	}
	isLarge := part != nil && part.UncompressedSize64 > chunkBytes
	return c.walk(ctx, name, isLarge, visit)
}

// search is like elements, but visit may return io.EOF to leave the rest unread and unverified.
func (c *container) search(ctx context.Context, name string, visit visitor) error {
	return c.walk(ctx, name, false, visit)
}

// walk visits the elements of a part. With ahead, another goroutine decompresses it meanwhile.
func (c *container) walk(ctx context.Context, name string, ahead bool, visit visitor) error {
	part := c.parts[partKey(name)]
	if part == nil || part.UncompressedSize64 == 0 {
		return fmt.Errorf("%q is missing", name)
	}
	content, err := part.Open()
	if err != nil {
		return fmt.Errorf("%q: %w", name, err)
	}
	defer content.Close()

	source := &partReader{ctx, c, content}
	readBytes := searchBytes
	if ahead {
		var stop func()
		source.content, stop = readAhead(content)
		defer stop()
		readBytes = chunkBytes
	}

	s := newScanner(stall.From(ctx).Reader(source), readBytes)
	for {
		t, err := s.scan()
		if t == startToken {
			err = visit(s)
		}
		if err == io.EOF {
			return nil
		}
		if errors.Is(err, zip.ErrChecksum) {
			return fmt.Errorf("%q has a wrong checksum", name)
		}
		if err != nil {
			return err
		}
	}
}

// readAhead returns a reader of r that has the next chunk ready. Once stop returns, r is no longer read.
func readAhead(r io.Reader) (_ io.Reader, stop func()) {
	reader, writer := io.Pipe()

	var reading sync.WaitGroup
	reading.Go(func() {
		// A part of the wrong size loses its last read, so small reads place the damage better. The
		// struct hides ReadFrom, which would make large ones.
		chunks := bufio.NewWriterSize(writer, chunkBytes)
		_, err := io.CopyBuffer(struct{ io.Writer }{chunks}, r, make([]byte, searchBytes))
		_ = chunks.Flush() // it fails only after stop
		writer.CloseWithError(err)
	})

	return reader, func() {
		reader.Close()
		reading.Wait()
	}
}

// partReader charges what it reads to a container's limit.
type partReader struct {
	ctx       context.Context
	container *container
	content   io.Reader
}

func (r *partReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.content.Read(p)
	if int64(n) > r.container.left {
		return 0, tooLarge(r.container.limit)
	}
	r.container.left -= int64(n)
	return n, err
}

func tooLarge(limit int64) error {
	return refuse(fmt.Sprintf("the workbook expands to more than %s, the limit for a file of its size", setting.Bytes(limit>>20<<20)),
		"save the sheet as CSV")
}
