package files_test

import (
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/stage/file"
)

func TestFilesWithoutRecords(t *testing.T) {
	packed := gzipOf(t, "id,v\n")
	archive := zipOf(t, "id,v\n")
	table := tableOf(t)
	for _, c := range []struct {
		format, name, content string
		empty                 bool
	}{
		{"csv", "header.csv", "id,v\n", true},
		{"csv", "windows.csv", "\ufeffid;v\r\n", true},
		{"csv", "unterminated.csv", "id,v", true},
		{"csv", "blank-lines.csv", "id,v\n" + strings.Repeat("\r\n", 40_000), true},
		{"csv", "header.csv.gz", packed, true},
		{"csv", "header.zip", archive, true},
		{"ndjson", "array.json", " [\n]\n", true},
		{"parquet", "none.parquet", table, true},

		{"csv", "row.csv", "id,v\n1,a", false},
		{"csv", "late-row.csv", "id,v\n" + strings.Repeat("\n", 80_000) + "1,a\n", false},
		{"csv", "values.csv", "1,a\n", false},
		{"csv", "open-quote.csv", "id,v\n\"", false},
		{"csv", "cut.csv.gz", packed[:len(packed)-4], false},
		{"csv", "cut.zip", archive[:len(archive)-4], false},
		{"ndjson", "cut.json", "[", false},
		{"parquet", "cut.parquet", table[:len(table)-4], false},
		{"lines", "blank.txt", "\n", false},
	} {
		m := disk(t, map[string]string{c.name: c.content})
		p := newPlan(c.format, 1, 0)
		p.Source.Path = "/src/" + c.name
		src, _, err := files.Sources{Stores: in(file.NewStore(m)), Formats: formats}.Find(t.Context(), p)
		empty := false
		if err == nil {
			_, empty = src.(interface{ Empty() ([]string, bool) }).Empty()
		}
		if empty != c.empty {
			t.Errorf("%s: empty is %t (error: %v)", c.name, empty, err)
		}
	}
}

func gzipOf(t *testing.T, text string) string {
	var data strings.Builder
	w := gzip.NewWriter(&data)
	_, err := io.WriteString(w, text)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return data.String()
}

func zipOf(t *testing.T, text string) string {
	var data strings.Builder
	w := zip.NewWriter(&data)
	entry, err := w.Create("a.csv")
	if err == nil {
		_, err = io.WriteString(entry, text)
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return data.String()
}

// tableOf returns a Parquet file without rows.
func tableOf(t *testing.T) string {
	f, err := formats("parquet", nil)
	if err != nil {
		t.Fatal(err)
	}
	data, err := formattest.Encode(f.(format.Writer), format.Target{Schema: formattest.ParseSchema("id:int64")})
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
