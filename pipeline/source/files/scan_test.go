package files_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

// bucket is a store with versions, which counts the requests for single files.
type bucket struct {
	stage.Store
	requests atomic.Int64
}

func (b *bucket) describe(ctx context.Context, path string) (stage.Object, error) {
	o, err := b.Store.Fingerprint(ctx, path)
	return stage.Object{Path: path, Size: o.Size, Version: o.First}, err
}

func (b *bucket) Stat(ctx context.Context, path string) (stage.Object, error) {
	b.requests.Add(1)
	return b.describe(ctx, path)
}

func (b *bucket) Fingerprint(ctx context.Context, path string) (stage.Object, error) {
	return b.Stat(ctx, path)
}

func (b *bucket) Peek(ctx context.Context, path string, n int64) (stage.Object, []byte, error) {
	r, err := b.Open(ctx, path, "", 0)
	if err != nil {
		return stage.Object{}, nil, err
	}
	defer r.Close()
	start, _ := io.ReadAll(io.LimitReader(r, n))
	o, err := b.describe(ctx, path)
	return o, start, err
}

func (b *bucket) Open(ctx context.Context, path, _ string, offset int64) (io.ReadCloser, error) {
	b.requests.Add(1)
	return b.Store.Open(ctx, path, "", offset)
}

func (b *bucket) StatAll(ctx context.Context, paths []string) map[string]stage.Object {
	all := map[string]stage.Object{}
	for _, path := range paths {
		all[path], _ = b.describe(ctx, path)
	}
	return all
}

// planned is everything that a coordinator asks of a source.
type planned struct {
	Listed   []source.File
	Hashed   []runstate.SourceFile
	Found    source.Fingerprint
	Warnings []string
	Columns  string
	Copies   bool
	Splits   []runstate.Split
	Head     []byte
}

func planSource(ctx context.Context, t *testing.T, s files.Sources, p plan.Plan) (all planned) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var err error
	all.Listed, err = s.List(ctx, p)
	check(err)
	for _, f := range all.Listed {
		all.Hashed = append(all.Hashed, f.SourceFile)
	}
	check(s.Hash(ctx, p, all.Hashed))
	src, found, err := s.Find(ctx, p)
	check(err)
	all.Found = found
	_, warnings, err := src.(source.Detector).Detect(ctx)
	all.Warnings = message.List(warnings).Strings()
	check(err)
	columns, err := src.Infer(ctx)
	check(err)
	for _, c := range columns {
		all.Columns += fmt.Sprintln(c.Name, c.Type)
	}
	all.Copies, err = src.Copies(ctx)
	check(err)
	all.Splits, err = src.Split(ctx)
	check(err)
	all.Head, err = src.Head(ctx)
	check(err)
	var ranges []runstate.Range
	for i := range all.Splits {
		ranges = append(ranges, runstate.Range{Split: i})
	}
	_, err = src.Check(ctx, ranges)
	check(err)
	return all
}

func parquetText(t *testing.T, columns string, row ...string) string {
	schema := formattest.ParseSchema(columns)
	f, err := parquet.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := formattest.Encode(f, format.Target{Schema: schema}, formattest.Of(schema, row))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestCoordinatorMakesNoRequestPerFile(t *testing.T) {
	narrow, wide := parquetText(t, "n:int64", "1"), parquetText(t, "n:int64 s:string", "2", "x")
	for name, test := range map[string]struct {
		format  string
		options map[string]any
		text    func(i int) string
	}{
		"csv": {"csv", nil, func(i int) string {
			if i == 280 {
				return ""
			}
			return "n,s\n" + strings.Repeat(fmt.Sprintf("%d,x\n", i), 1+i%3*20) + strings.Repeat("Total,9\n", i/290)
		}},
		"csv with a footer": {"csv", map[string]any{"skip_footer": 1}, func(int) string { return "n,s\n1,x\n2,y\nend\n" }},
		"parquet":           {"parquet", nil, func(int) string { return narrow }},
		"parquet union": {"parquet", map[string]any{"missing": "null"}, func(i int) string {
			return map[bool]string{false: narrow, true: wide}[i > 270]
		}},
	} {
		t.Run(name, func(t *testing.T) {
			texts := map[string]string{}
			for i := range 300 {
				texts[fmt.Sprintf("%03d", i)] = test.text(i)
			}
			store := file.NewStore(disk(t, texts))
			own, workers := &bucket{Store: store}, files.Sources{Stores: in(&bucket{Store: store}), Formats: formats}
			p := newPlan(test.format, 1, 0, runstate.Column{Name: "n", Type: "int64"})
			p.Source.Options = test.options
			ctx := remote.WithScanner(t.Context(), func(ctx context.Context, p plan.Plan, scan remote.Scan) json.RawMessage {
				result, _ := workers.Scan(ctx, p, scan)
				return result
			})
			if name == "csv" {
				src, _, err := files.Sources{Stores: workers.Stores, Formats: formats}.Find(ctx, p)
				if err != nil {
					t.Fatal(err)
				}
				if _, _, err := src.(source.Detector).Detect(ctx); err == nil || !strings.Contains(err.Error(), "/src/290:") {
					t.Errorf("the totals gave the error %v", err)
				}
				p.Where = "n > 0" // which may leave them out, so they only cause a warning
			}

			got := planSource(ctx, t, files.Sources{Stores: in(own), Formats: formats}, p)
			if diff := cmp.Diff(planSource(t.Context(), t, workers, p), got); diff != "" {
				t.Errorf("workers have changed the plan (-alone +with workers):\n%s", diff)
			}
			if name == "csv" && len(got.Warnings) == 0 {
				t.Error("the totals caused no warning")
			}
			if n := own.requests.Load(); n > 50 { // it repeats the last group, of 44 files, if that cannot be copied
				t.Errorf("the coordinator made %d requests for single files", n)
			}
		})
	}
}
