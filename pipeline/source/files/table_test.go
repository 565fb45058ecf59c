package files_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

// TestRowsAreRecognised: a file that raises suspicion carries on if what was read of it is there still, and only then. A digest of values,
// as clinkctl once had them, is refused and not compared.
func TestRowsAreRecognised(t *testing.T) {
	schema := formattest.ParseSchema("n:int64 s:string")
	var rows [][]string
	for i := range 20_000 {
		rows = append(rows, []string{fmt.Sprint(i * i), fmt.Sprintf("%x text %d", i*i*i, i)})
	}
	f, err := parquet.New(map[string]any{"compression": "none"})
	if err != nil {
		t.Fatal(err)
	}
	text, err := formattest.Encode(f, format.Target{Schema: schema}, formattest.Of(schema, rows...))
	if err != nil {
		t.Fatal(err)
	}
	p := newPlan("parquet", 1, 0, runstate.Column{Name: "s", Type: "string"})
	s := files.Sources{Stores: in(file.NewStore(disk(t, map[string]string{"1": string(text)}))), Formats: formats}
	src, found, err := s.Find(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	splits, err := src.Split(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	reader, err := src.Open(t.Context(), runstate.Range{To: 20_000})
	if err != nil {
		t.Fatal(err)
	}
	var kept []runstate.Range
	var b columnar.Batch
	for at := int64(0); at < 20_000; {
		step, _, err := next(t.Context(), reader, format.Limit{Rows: 3000}, &b)
		if err != nil {
			t.Fatal(err)
		}
		kept = append(kept, runstate.Range{From: at, To: step.To, Digest: reader.Digest()})
		at = step.To
	}
	if err := reader.Close(); err != nil {
		t.Fatal(err)
	}
	reopen := func(text []byte, kept []runstate.Range) error {
		moved := odd{Store: file.NewStore(disk(t, map[string]string{"1": string(text)})), change: func(o *stage.Object) { o.Device += 7 }}
		_, err := files.Sources{Stores: in(moved), Formats: formats}.Reopen(t.Context(), p, found.Own, splits, kept)
		return err
	}
	if err := reopen(text, kept); err != nil {
		t.Error(err)
	}
	other := bytes.Replace(text, []byte("text 12345"), []byte("text 54321"), 1)
	if err := reopen(other, kept); !errors.Is(err, source.ErrChanged) || !strings.Contains(err.Error(), "page checksum") {
		t.Error(err)
	}
	kept[0].Digest = strings.TrimPrefix(kept[0].Digest, "pages-")
	if err := reopen(text, kept); err == nil || !strings.Contains(err.Error(), "has an unsupported format") {
		t.Error(err)
	}
}
