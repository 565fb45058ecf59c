package sourcefiles

import (
	"archive/zip"
	"bufio"
	"cmp"
	"compress/flate"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// Open implements stage.Store. An entry is streamed with one request, where the zip package would
// make one for each block. Its reader is also an io.ReaderAt if offset is 0 and Read is not used.
func (a *Archives) Open(ctx context.Context, name, version string, offset int64) (io.ReadCloser, error) {
	if content := a.Spool().open(name, version); content != nil {
		_, err := content.Seek(offset, io.SeekStart)
		return spooledFile{content}, err
	}

	if !IsEntry(name) {
		return a.Store.Open(ctx, name, version, offset)
	}
	x, f, err := a.find(ctx, name)
	if err != nil {
		return nil, err
	}
	if version != "" && version != x.object.Version {
		return nil, fmt.Errorf("%s: %w", name, stage.ErrChanged)
	}
	var start int64
	if err := x.withFile(ctx, a.Store, func() (err error) { start, err = f.DataOffset(); return err }); err != nil {
		return nil, err
	}
	stored, err := a.Store.Open(ctx, x.object.Path, x.object.Version, start)
	if err != nil {
		return nil, err
	}
	r := &entryReader{name: name, tempDir: a.TempDir, stored: stored, left: int64(f.UncompressedSize64), want: f.CRC32}
	r.maxExtracted = spill.MaxExpanded(int64(min(f.CompressedSize64, uint64(x.object.Size))))
	r.data = io.LimitReader(stall.From(ctx).Reader(stored), int64(f.CompressedSize64))
	if f.Method == zip.Deflate {
		r.data = flate.NewReader(bufio.NewReaderSize(r.data, 64<<10))
	}
	if _, err := io.CopyN(io.Discard, r, offset); err != nil && err != io.EOF {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// entryReader decompresses an entry. It verifies the checksum before it returns the last bytes,
// because callers stop at the size without asking for io.EOF.
type entryReader struct {
	name      string
	tempDir   string
	stored    io.Closer
	data      io.Reader
	left      int64
	sum, want uint32

	maxExtracted int64
	extract      sync.Once
	file         *os.File // the extracted entry, once ReadAt is called
	err          error    // of extracting it
}

func (r *entryReader) Read(p []byte) (int, error) {
	if r.left <= 0 && r.sum == r.want {
		return 0, io.EOF
	}
	n, err := r.data.Read(p[:max(0, min(int64(len(p)), r.left))])
	r.left, r.sum = r.left-int64(n), crc32.Update(r.sum, crc32.IEEETable, p[:n])
	_, corrupt := errors.AsType[flate.CorruptInputError](err)
	if corrupt || r.left <= 0 && r.sum != r.want || r.left > 0 && (err == io.EOF || err == io.ErrUnexpectedEOF) {
		return 0, invalid(r.name, "the zip entry is corrupt", "fetch or regenerate the archive")
	}
	return n, err
}

// ReadAt reads from a temporary copy, since compressed data has no random access.
func (r *entryReader) ReadAt(p []byte, offset int64) (int, error) {
	r.extract.Do(func() {
		if r.left > r.maxExtracted { // Read returns no more than the entry declares
			reason := fmt.Sprintf("the zip entry expands to more than %s, the limit for an entry of its size", setting.Bytes(r.maxExtracted>>20<<20))
			r.err = invalid(r.name, reason, "if you trust the archive, extract the file and export that")
			return
		}

		r.file, r.err = spill.Create(r.tempDir, "clinkctl-zip-")
		if r.err == nil {
			_, r.err = io.Copy(r.file, r)
		}
		if spill.Failed(r.err, cmp.Or(r.tempDir, os.TempDir())) {
			r.err = spill.Advise(r.err)
		}
	})
	if r.err != nil {
		return 0, r.err
	}
	return r.file.ReadAt(p, offset)
}

func (r *entryReader) Close() error {
	spill.Close(r.file)
	return r.stored.Close()
}
