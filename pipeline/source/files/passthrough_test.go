package files_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/stage/file"
)

func TestNoPassthroughOfFilesThatReadersMisread(t *testing.T) {
	const current = "clinkctl version 5"
	schema := formattest.ParseSchema("v:float64")
	for name, c := range map[string]struct {
		options map[string]any
		writer  string
		first   string
		want    bool
	}{
		"default":               {nil, current, "NaN", true},
		"compact":               {map[string]any{"encodings": "compact"}, current, "1", false},
		"first release":         {nil, "clinkctl version 1", "1", true},
		"first release and NaN": {nil, "clinkctl version 1", "NaN", false},
	} {
		rows := [][]string{{c.first}}
		for i := range 3000 {
			rows = append(rows, []string{fmt.Sprint(i)})
		}
		f, err := parquet.New(c.options)
		if err != nil {
			t.Fatal(err)
		}
		data, err := formattest.Encode(f, format.Target{Schema: schema}, formattest.Of(schema, rows...))
		if err != nil {
			t.Fatal(err)
		}
		data = bytes.Replace(data, []byte(current), []byte(c.writer), 1)
		s := files.Sources{Stores: in(file.NewStore(disk(t, map[string]string{"1": string(data)}))), Formats: formats}
		src, _, err := s.Find(t.Context(), newPlan("parquet", 1, 0))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := src.Copies(t.Context()); err != nil || got != c.want {
			t.Errorf("%s: got %v, %v, want %v", name, got, err, c.want)
		}
	}
}
