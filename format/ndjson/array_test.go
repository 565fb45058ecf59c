package ndjson

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

func arrayFormat(t *testing.T, compression string) Format {
	f, err := New(map[string]any{"array": true, "compression": compression, "nonfinite": "null"})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func decompressed(t *testing.T, f Format, file []byte) string {
	r, err := f.Compression().NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A part may have several batches or none, and may come from the encoder of another file.
func TestArrayOfParts(t *testing.T) {
	schema := formattest.ParseSchema("n:float64")
	none, one, two := formattest.Of(schema), formattest.Of(schema, []string{"1"}), formattest.Of(schema, []string{"2"}, []string{"NaN"})
	const want = "[\n{\"n\":1},\n{\"n\":2},\n{\"n\":null},\n{\"n\":1}\n]\n"

	for _, compression := range []string{"none", "gzip", "zstd"} {
		f := arrayFormat(t, compression)
		var file bytes.Buffer
		e, err := f.NewEncoder(&file, format.Target{Schema: schema})
		other, otherErr := f.NewEncoder(io.Discard, format.Target{Schema: schema})
		if err := errors.Join(err, otherErr); err != nil {
			t.Fatal(err)
		}

		for _, batches := range [][]*columnar.Batch{{none}, {none, one, none, two}, {}, {one}} {
			p := other.NewPart()
			for _, b := range batches {
				err = errors.Join(err, p.Encode(b))
			}
			err = errors.Join(err, p.End())

			wantSize := int64(file.Len()) + p.Size()
			if err := errors.Join(err, e.Append(p)); err != nil || int64(file.Len()) != wantSize {
				t.Fatalf("%s: the file has %d bytes, want %d: %v", compression, file.Len(), wantSize, err)
			}
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}

		if got := decompressed(t, f, file.Bytes()); got != want {
			t.Errorf("%s: got %q, want %q", compression, got, want)
		}
		if nulled := e.(format.Counter).Nulled(); nulled != 1 {
			t.Errorf("%s: %d values were counted as null, want 1", compression, nulled)
		}
	}
}

func TestEmptyArray(t *testing.T) {
	for _, compression := range []string{"none", "gzip", "zstd"} {
		for _, schema := range []*columnar.Schema{nil, {}, formattest.ParseSchema("n:int64")} {
			f := arrayFormat(t, compression)
			file, err := formattest.Encode(f, format.Target{Schema: schema})
			if err != nil {
				t.Fatal(err)
			}
			if got := decompressed(t, f, file); got != "[]\n" {
				t.Errorf("%s: got %q", compression, got)
			}
		}
	}
}

func TestArrayToLines(t *testing.T) {
	f := arrayFormat(t, "none")
	got, err := io.ReadAll(f.ToLines(strings.NewReader("[\n{\"a\":\"],\"},\n{\"a\":[1]}\n]\n")))
	if want := "{\"a\":\"],\"}\n{\"a\":[1]}\n"; err != nil || string(got) != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}

	_, err = io.ReadAll(f.ToLines(strings.NewReader("[\n{\"a\":1},\n")))
	if !errors.As(err, new(*format.DataError)) {
		t.Errorf("a truncated array gives %v, want a data error", err)
	}
}
