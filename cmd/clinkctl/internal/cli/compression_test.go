package cli

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/clinkctl/clinkctl/format"
)

// Every format is compressed as asked, whether its rows are converted or copied.
func TestOutputCompression(t *testing.T) {
	const gzip, zstd = "\x1f\x8b", "\x28\xb5\x2f\xfd"
	for _, c := range []struct{ args, ext, magic, want string }{
		{"--from in.csv --output-compression gzip", "csv.gz", gzip, "id,v\n1,a\n"},
		{"--from in.csv --output-compression zstd --select v", "csv.zst", zstd, "v\na\n"},
		{"--from in.csv --output-compression none", "csv", "id,v", "id,v\n1,a\n"},
		{"--from semicolons.csv --output-compression gzip", "csv.gz", gzip, "id;v\n1;a\n"},
		{"--from in.csv --output-compression zstd --format ndjson", "ndjson.zst", zstd, `{"id":1,"v":"a"}` + "\n"},
		{"--from in.csv --output-compression gzip --format lines", "csv.gz", gzip, "id,v\n1,a\n"},
		{"--from in.txt --from-format lines --output-compression zstd", "txt.zst", zstd, "some text\n"},
		{"--from in.csv --output-compression gzip --set sinks.0.csv.compression=zstd", "csv.gz", gzip, "id,v\n1,a\n"},
	} {
		t.Run(c.args, func(t *testing.T) {
			data := exportOneFile(t, c.args, c.ext)
			if !bytes.HasPrefix(data, []byte(c.magic)) {
				t.Fatalf("the file starts with %.8q", data)
			}
			if _, codec := format.CutCompression("x." + c.ext); codec != format.Uncompressed {
				r, err := codec.NewReader(bytes.NewReader(data))
				if err != nil {
					t.Fatal(err)
				}
				defer r.Close()
				if data, err = io.ReadAll(r); err != nil {
					t.Fatal(err)
				}
			}
			if string(data) != c.want {
				t.Errorf("got %q, want %q", data, c.want)
			}
		})
	}
}

func TestOutputCompressionOfParquet(t *testing.T) {
	for codec, want := range map[string]string{"none": "UNCOMPRESSED", "gzip": "GZIP", "zstd": "ZSTD", "snappy": "SNAPPY", "lz4_raw": "LZ4_RAW"} {
		t.Run(codec, func(t *testing.T) {
			data := exportOneFile(t, "--from in.csv --format parquet --output-compression "+codec, "parquet")
			f, err := parquet.OpenFile(bytes.NewReader(data), int64(len(data)))
			if err != nil {
				t.Fatal(err)
			}
			if got := f.Metadata().RowGroups[0].Columns[0].MetaData.Codec.String(); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

// exportOneFile runs an export in a new directory and returns its file with the given extension.
func exportOneFile(t *testing.T, args, ext string) []byte {
	t.Helper()
	inEmptyDir(t)
	for name, text := range map[string]string{"in.csv": "id,v\n1,a\n", "semicolons.csv": "id;v\n1;a\n", "in.txt": "some text\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if code, _, stderr := call(strings.Fields("run --to out/ " + args)...); code != 0 {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	files, _ := filepath.Glob("out/sub*") // the pattern is valid
	if len(files) != 1 || !strings.HasSuffix(files[0], "."+ext) {
		t.Fatalf("got %v, want one .%s file", files, ext)
	}
	data, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestInvalidOutputCompression(t *testing.T) {
	inEmptyDir(t)
	for args, want := range map[string]string{
		"--to out/ --output-compression snappy":                              "--output-compression: csv output cannot be compressed with snappy; use one of none, gzip, zstd",
		"--to out/ --output-compression bzip2":                               "--output-compression: ",
		"--to out.csv --output-compression gzip":                             "the extension implies compression none",
		"--to out.csv.gz --output-compression zstd":                          "the extension implies compression gzip",
		"--to postgres://127.0.0.1:1/db --table t --output-compression gzip": "--output-compression: applies only to files",
	} {
		if code, _, stderr := call(strings.Fields("plan --from in.csv " + args)...); code != 64 || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, want %q: %s", args, code, want, stderr)
		}
	}
}
