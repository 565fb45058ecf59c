package page

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/zstd"
	"pgregory.net/rapid"
)

func roundTrip(t rapid.TB, m *matcher, decoder *zstd.Decoder, data []byte) []byte {
	frame, err := m.encode([]byte("before"), data[:len(data):len(data)])
	if err != nil {
		t.Fatal(err)
	}
	frame = frame[len("before"):]
	if got, err := decoder.DecodeAll(frame, nil); err != nil || !bytes.Equal(got, data) {
		t.Fatalf("%d bytes come back as %d: %v", len(data), len(got), err)
	}
	return frame
}

func newDecoder(t testing.TB) *zstd.Decoder {
	decoder, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(decoder.Close)
	return decoder
}

// repetitive returns runs of random bytes and copies of earlier ones, with lengths and distances of up to so many bits.
func repetitive(r *rand.Rand, size, kinds, runBits, copyBits, distanceBits int) []byte {
	upTo := func(bits int) int { return r.IntN(1 << r.IntN(bits+1)) }
	data, distances := []byte{0}, [3]int{1, 1, 1}
	for len(data) < size {
		for range upTo(runBits) {
			data = append(data, byte(r.IntN(kinds)))
		}
		distance := &distances[r.IntN(len(distances))]
		if r.IntN(2) == 0 {
			*distance = min(len(data), 1+upTo(distanceBits))
		}
		for range 4 + upTo(copyBits) {
			data = append(data, data[len(data)-*distance])
		}
	}
	return data[:size]
}

func TestMatchesAreZstandard(t *testing.T) {
	decoder, m := newDecoder(t), new(matcher)
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.SampledFrom([]int{1, margin, margin + 2, 100, 1500, probe, maxBlock, maxBlock + 1, 400_000}).Draw(t, "size")
		r := rand.New(rand.NewPCG(1, rapid.Uint64().Draw(t, "seed")))
		data := repetitive(r, size, []int{1, 2, 16, 256}[r.IntN(4)], r.IntN(19), r.IntN(19), r.IntN(20))
		if !bytes.Equal(roundTrip(t, m, decoder, data), roundTrip(t, new(matcher), decoder, data)) {
			t.Fatal("the frame depends on earlier ones")
		}
	})
}

func TestLongestSequences(t *testing.T) {
	noise := make([]byte, maxFrame)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	copy(noise[maxFrame-60_000:], noise[:60_000]) // after the most literals, at the greatest distance
	decoder, m := newDecoder(t), new(matcher)
	roundTrip(t, m, decoder, noise)
	if frame := roundTrip(t, m, decoder, make([]byte, maxFrame)); len(frame) > 2000 {
		t.Errorf("zeros take %d bytes", len(frame))
	}
}

// The search seldom finds so many sequences that their count takes three bytes.
func TestMostSequences(t *testing.T) {
	decoder := newDecoder(t)
	for _, n := range []int{0x7f, 0x80, 0x7eff, 0x7f00, 0x7fff} {
		m := matcher{literals: []byte{7}}
		for i := range n {
			m.coder.add(uint32(max(0, 1-i)), 4, 4)
		}
		body, err := m.appendLiterals(nil)
		body = m.coder.encode(body)
		got, decodeErr := decoder.DecodeAll(append(blockHeader(frameHeader(nil, 4*n+1), compressedBlock, len(body), true), body...), nil)
		if err != nil || decodeErr != nil || !bytes.Equal(got, bytes.Repeat([]byte{7}, 4*n+1)) {
			t.Errorf("%d sequences give %d bytes: %v, %v", n, len(got), err, decodeErr)
		}
	}
}

func TestMatchesAreAsSmallAsTheLibrarys(t *testing.T) {
	library, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		t.Fatal(err)
	}
	var r *rand.Rand
	words := []string{"order", "shipped", "to", "the", "customer", "after", "a", "delay", "refund", "warehouse", "of", "two", "days"}
	for name, value := range map[string]func(dst []byte, i int) []byte{
		"words":  func(dst []byte, _ int) []byte { return fmt.Append(dst, words[r.IntN(len(words))], " ") },
		"codes":  func(dst []byte, _ int) []byte { return fmt.Appendf(dst, "SKU-%07d", r.IntN(1e6)) },
		"prices": func(dst []byte, _ int) []byte { return binary.LittleEndian.AppendUint64(dst, r.Uint64N(1e5)*10) },
		"times": func(dst []byte, i int) []byte {
			return fmt.Appendf(dst, "2026-03-01 %02d:%02d:%02d", i/900, i/15%60, r.IntN(60))
		},
		"JSON": func(dst []byte, i int) []byte {
			return fmt.Appendf(dst, `{"id":%d,"tag":%q,"score":%v}`, i, words[r.IntN(len(words))], r.Float32())
		},
	} {
		got, want := 0, 0
		for page := range uint64(16) { // single pages vary more than a column does
			r = rand.New(rand.NewPCG(1, page))
			var data []byte
			for i := 0; len(data) < 256<<10; i++ {
				data = value(data, i)
			}
			got, want = got+len(roundTrip(t, new(matcher), newDecoder(t), data)), want+len(library.EncodeAll(data, nil))
		}
		t.Logf("%s: %.3f", name, float64(got)/float64(want))
		if got > want+want/50 {
			t.Errorf("%s take %d bytes, and %d with the library", name, got, want)
		}
	}
}

func FuzzMatches(f *testing.F) {
	f.Add(repetitive(rand.New(rand.NewPCG(1, 1)), 2000, 16, 5, 7, 10))
	decoder, m := newDecoder(f), new(matcher)
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 0 {
			roundTrip(t, m, decoder, data)
		}
	})
}
