//go:build integration

package page

// These tests decode our Zstandard frames with the reference implementation, which most Parquet
// readers link.

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
)

var seed = flag.Uint64("seed", 1, "seed of the data that libzstd decodes")

// encodedPage is a frame and the data that it must decode to.
type encodedPage struct {
	name        string
	data, frame []byte
}

// decodeWithLibzstd reports an error unless the concatenated frames decode to their data.
func decodeWithLibzstd(program string, pages ...encodedPage) error {
	var frames, want, stderr bytes.Buffer
	for _, p := range pages {
		frames.Write(p.frame)
		want.Write(p.data)
	}
	cmd := exec.Command(program, "--decompress", "--stdout")
	cmd.Stdin = &frames
	cmd.Stderr = &stderr
	got, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%w: %s", err, &stderr)
	}
	if !bytes.Equal(got, want.Bytes()) {
		return fmt.Errorf("the %d decoded bytes differ from the %d encoded ones", len(got), want.Len())
	}
	return nil
}

// requireDecoded decodes all pages in one process, and one by one only to name a bad one.
func requireDecoded(t *testing.T, pages []encodedPage) {
	t.Helper()
	program, err := exec.LookPath("zstd")
	if err != nil {
		t.Fatalf("install the package zstd: %v", err)
	}
	if err = decodeWithLibzstd(program, pages...); err == nil {
		return
	}
	for _, p := range pages {
		if err := decodeWithLibzstd(program, p); err != nil {
			t.Fatalf("-seed %d, %s: %v", *seed, p.name, err)
		}
	}
	t.Fatalf("-seed %d: %v", *seed, err)
}

// encoders produces frames in every way that a column chunk can. It is reused, as in a writer.
type encoders struct {
	literals literals
}

func (e *encoders) encode(t *testing.T, name string, data []byte) []encodedPage {
	t.Helper()
	var pages []encodedPage
	add := func(encoder string, frame []byte, err error) {
		label := fmt.Sprintf("%s, %d bytes, %s", name, len(data), encoder)
		if err != nil {
			t.Fatalf("-seed %d, %s: %v", *seed, label, err)
		}
		pages = append(pages, encodedPage{label, data, frame})
	}
	for _, unit := range []int{0, 1 + len(data)/8} {
		frame, err := e.literals.encode(nil, data, unit)
		add(fmt.Sprint("literals in units of ", unit), frame, err)
	}
	return pages
}

// shapes holds functions that append the value of row i to a page.
var shapes = map[string]func(dst []byte, r *rand.Rand, i int) []byte{
	"zeros":     func(dst []byte, _ *rand.Rand, _ int) []byte { return append(dst, 0) },
	"period":    func(dst []byte, _ *rand.Rand, i int) []byte { return append(dst, byte(i%251)) },
	"two bytes": func(dst []byte, r *rand.Rand, _ int) []byte { return append(dst, byte(255*r.IntN(2))) },
	"skewed":    func(dst []byte, r *rand.Rand, _ int) []byte { return append(dst, byte(3*r.ExpFloat64())) },
	"sparse":    func(dst []byte, r *rand.Rand, _ int) []byte { return append(dst, byte(r.IntN(500)/499)) },
	"hex":       func(dst []byte, r *rand.Rand, _ int) []byte { return fmt.Appendf(dst, "%016x", r.Uint64()) },
	"codes":     func(dst []byte, r *rand.Rand, _ int) []byte { return fmt.Appendf(dst, "SKU-%07d", r.IntN(1e6)) },
	"noise": func(dst []byte, r *rand.Rand, _ int) []byte {
		return binary.LittleEndian.AppendUint64(dst, r.Uint64())
	},
	"counter": func(dst []byte, _ *rand.Rand, i int) []byte {
		return binary.LittleEndian.AppendUint64(dst, uint64(i))
	},
	"padded": func(dst []byte, r *rand.Rand, i int) []byte {
		return fmt.Append(dst, i, strings.Repeat(" ", r.IntN(300)))
	},
	"JSON": func(dst []byte, r *rand.Rand, i int) []byte {
		return fmt.Appendf(dst, `{"id":%d,"paid":%t,"score":%v}`, i, r.IntN(2) == 0, r.Float32())
	},
	// Compressed blocks follow raw ones, which leave the decoder's repeated offsets as they were.
	"noise between text": func(dst []byte, r *rand.Rand, i int) []byte {
		if len(dst)/(2*maxBlock)%2 == 1 {
			return binary.LittleEndian.AppendUint64(dst, r.Uint64())
		}
		return fmt.Appendf(dst, "order %d shipped;", i)
	},
}

func TestLibzstdDecodesColumnData(t *testing.T) {
	// The sizes lie on both sides of each limit at which a header or the number of blocks changes.
	sizes := []int{1, 2, 1 << 20, maxFrame}
	for _, limit := range []int{32, 256, 1024, probe, blockBytes, 1 << 16, 1<<16 + 256, 1 << 17, 1 << 18} {
		sizes = append(sizes, limit-1, limit, limit+1)
	}
	for name, appendValue := range shapes {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(*seed, 0))
			var data []byte
			for i := 0; len(data) < maxFrame; i++ {
				data = appendValue(data, r, i)
			}
			var e encoders
			var pages []encodedPage
			for _, size := range sizes {
				pages = append(pages, e.encode(t, name, data[:size:size])...)
			}
			requireDecoded(t, pages)
		})
	}
}
