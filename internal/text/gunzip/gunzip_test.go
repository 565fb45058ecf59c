package gunzip

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math/bits"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/gzip"
)

// sample returns members whose data has rare bytes, which get long codes, and matches of every length and distance.
func sample(t testing.TB, random *rand.Rand, size int) (plain, compressed []byte) {
	var out bytes.Buffer
	for range 1 + random.IntN(3) {
		w, err := gzip.NewWriterLevel(&out, random.IntN(12)-2)
		if err != nil {
			t.Fatal(err)
		}
		w.Name, w.Extra = "a.csv"[:random.IntN(6)], make([]byte, random.IntN(3))
		start := len(plain)
		for end := start + random.IntN(size); len(plain) < end; {
			plain = append(plain, byte(8*bits.TrailingZeros32(random.Uint32())+random.IntN(8)))
			if random.IntN(8) == 0 {
				distance := 1 + random.IntN(min(len(plain), 1<<random.IntN(16)))
				for range random.IntN(1 << random.IntN(10)) {
					plain = append(plain, plain[len(plain)-distance])
				}
			}
		}
		middle := start + random.IntN(len(plain)-start+1)
		_, _ = w.Write(plain[start:middle]) // Close reports errors
		_ = w.Flush()
		_, _ = w.Write(plain[middle:])
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return plain, out.Bytes()
}

func readAll(from io.Reader) ([]byte, error) {
	r, err := NewReader(bufio.NewReader(from))
	if err != nil {
		return nil, err
	}
	defer r.Release()
	return io.ReadAll(r)
}

func TestRoundTrip(t *testing.T) {
	for seed := range uint64(120) {
		random := rand.New(rand.NewPCG(seed, 0))
		want, compressed := sample(t, random, 1<<(seed%20))
		wrap := []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader, iotest.DataErrReader}[seed%3]
		if got, err := readAll(wrap(bytes.NewReader(compressed))); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("seed %d: read %d of %d bytes: %v", seed, len(got), len(want), err)
		}
	}
}

// readWithLibrary reads one member at a time, because the library rejects zero padding after the last.
func readWithLibrary(data []byte) ([]byte, error) {
	var plain bytes.Buffer
	rest := bytes.NewBuffer(data)
	for {
		member, err := gzip.NewReader(rest)
		if err != nil {
			return plain.Bytes(), err
		}

		member.Multistream(false)
		if _, err := plain.ReadFrom(member); err != nil {
			return plain.Bytes(), err
		}

		if len(bytes.TrimLeft(rest.Bytes(), "\x00")) == 0 {
			return plain.Bytes(), nil
		}
	}
}

func agreesWithLibrary(t *testing.T, data []byte) {
	want, wantErr := readWithLibrary(data)
	got, err := readAll(bytes.NewReader(data))
	if err == ErrNoEndMarker { // which the library does not check
		err = nil
	}
	if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want) {
		t.Fatalf("%x: got %d bytes and %v, want %d and %v", data, len(got), err, len(want), wantErr)
	}
}

func TestDamage(t *testing.T) {
	broken := errors.New("broken")
	for seed := range uint64(12) {
		random := rand.New(rand.NewPCG(seed, 1))
		plain, data := sample(t, random, 800)
		for i := range data {
			agreesWithLibrary(t, data[:i])
			got, err := readAll(io.MultiReader(bytes.NewReader(data[:i]), iotest.ErrReader(broken)))
			if !errors.Is(err, broken) || !bytes.HasPrefix(plain, got) {
				t.Fatalf("seed %d, failure at byte %d: got %q and %v", seed, i, got, err)
			}
			damaged := bytes.Clone(data)
			damaged[i] ^= 1 << random.IntN(8)
			agreesWithLibrary(t, damaged)
		}
	}
}

func TestEndMarker(t *testing.T) {
	const bgzf = "BC\x02\x00\x00\x00"
	for _, c := range []struct {
		extra   string
		members []string
		want    error
	}{
		{bgzf, []string{"a", "b", ""}, nil},
		{bgzf, []string{"a", "", "b", ""}, nil},
		{bgzf, []string{"a"}, ErrNoEndMarker},
		{bgzf, []string{"a", "", "b"}, ErrNoEndMarker},
		{"XY\x01\x00z" + bgzf, []string{"a"}, ErrNoEndMarker},
		{"XY\x06\x00" + bgzf, []string{"a"}, nil},
		{"XY\xff\x00", []string{"a"}, nil},
	} {
		var file bytes.Buffer
		for _, text := range c.members {
			w := gzip.NewWriter(&file)
			w.Extra = []byte(c.extra)
			_, err := io.WriteString(w, text)
			if err := errors.Join(err, w.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := readAll(&file); err != c.want || string(got) != strings.Join(c.members, "") {
			t.Errorf("%q with %q: got %q, %v; want %v", c.members, c.extra, got, err, c.want)
		}
	}
}

func FuzzReader(f *testing.F) {
	for seed := range uint64(10) {
		_, data := sample(f, rand.New(rand.NewPCG(seed, 2)), 2<<seed)
		f.Add(data)
		f.Add(append(data, make([]byte, 1+seed)...)) // with padding
	}
	f.Fuzz(agreesWithLibrary)
}
