package spill

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"
)

// fill writes random bytes to a buffer in pieces, and returns them.
func fill(t *testing.T, b *Buffer, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // cannot fail
	for piece := range slices.Chunk(data, 300_001) {
		if n, err := b.Write(piece); n != len(piece) || err != nil {
			t.Fatalf("wrote %d of %d bytes: %v", n, len(piece), err)
		}
	}
	return data
}

func assertHolds(t *testing.T, b *Buffer, want []byte) {
	t.Helper()
	got := make([]byte, len(want)+1)
	n, err := b.ReadAt(got, 0)
	if err == nil || b.Size() != int64(len(want)) || !slices.Equal(got[:n], want) {
		t.Errorf("read %d of %d bytes, %v; want %d", n, b.Size(), err, len(want))
	}

	end := max(0, len(want)-1000)
	if err := iotest.TestReader(b.From(int64(end)), want[end:]); err != nil {
		t.Error(err)
	}
}

func TestOnlyLargeBufferUsesFile(t *testing.T) {
	for _, size := range []int{0, bufferBytes, bufferBytes + 1, 2 * bufferBytes} {
		b := &Buffer{Dir: t.TempDir()}
		defer b.Close()
		assertHolds(t, b, fill(t, b, size))

		want := size
		if size > bufferBytes && runtime.GOOS != "windows" {
			want = 0
		}
		if b.rest.Len() != want {
			t.Errorf("%d of %d bytes are in memory, want %d", b.rest.Len(), size, want)
		}
	}
}

func TestBufferWithoutDirectory(t *testing.T) {
	b := &Buffer{Dir: filepath.Join(os.DevNull, "missing")}
	defer b.Close()
	assertHolds(t, b, fill(t, b, 2*bufferBytes))
}

func TestBufferWithFullDisk(t *testing.T) {
	b := &Buffer{Dir: t.TempDir()}
	defer b.Close()
	stored := fill(t, b, 2*bufferBytes)

	b.failed = true
	assertHolds(t, b, append(stored, fill(t, b, 500)...))
}
