package local_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage"
)

// heapProbe is a store that samples the live heap as its files are opened.
type heapProbe struct {
	stage.Store
	heap *heapSampler
}

type heapSampler struct {
	mu    sync.Mutex
	opens int
	peak  uint64
}

func (s *heapSampler) countOpen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opens++
	if s.opens%499 == 0 {
		s.peak = max(s.peak, memory().HeapAlloc)
	}
}

func memory() (m runtime.MemStats) {
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m
}

func (p heapProbe) Open(ctx context.Context, name, version string, at int64) (io.ReadCloser, error) {
	p.heap.countOpen()
	return p.Store.Open(ctx, name, version, at)
}

const smallFiles = 1500

func writeSmallFiles(w *harness.Workspace, ext string, content func(i int) string) (pattern string) {
	for i := range smallFiles {
		w.WriteFile(fmt.Sprintf("f%04d.%s", i, ext), content(i))
	}
	return w.Path("f*." + ext)
}

func smallCSV(i int) string { return fmt.Sprintf("id,name\n%d,n%[1]d\n", i) }

// The test measures the whole process, so it must not be parallel.
func TestSmallFilesShareBuffers(t *testing.T) {
	w := harness.NewWorkspace(t)
	w.Call(production.Wiring(), "run", "--from", w.Path("orders.csv"), "--to", w.Path("orders.parquet")).Exits(0, "")
	parquet, compressor := w.ReadFile("orders.parquet"), gzip.NewWriter(nil)
	for ext, content := range map[string]func(int) string{
		"csv":     smallCSV,
		"ndjson":  func(i int) string { return fmt.Sprintf("{\"id\":%d}\n", i) },
		"parquet": func(int) string { return parquet },
		"csv.gz": func(i int) string {
			var b bytes.Buffer
			compressor.Reset(&b)
			_, _ = io.WriteString(compressor, smallCSV(i)) // a Buffer does not fail
			_ = compressor.Close()
			return b.String()
		},
	} {
		t.Run(ext, func(t *testing.T) {
			w := harness.NewWorkspace(t)
			from := writeSmallFiles(w, ext, content)
			var outputs []string
			for _, workers := range []string{"1", "4"} {
				wiring, heap := production.Wiring(), &heapSampler{}
				i := slices.IndexFunc(wiring.Backends, func(b stage.Backend) bool { return b.Scheme == "" })
				open := wiring.Backends[i].Store
				wiring.Backends[i].Store = func(ctx context.Context, at stage.Place) (stage.Store, error) {
					store, err := open(ctx, at)
					return heapProbe{store, heap}, err
				}
				before := memory()
				w.Call(wiring, "run", "--name", "j"+workers, "--from", from, "--to", w.Path(workers+".parquet"), "--workers", workers).Exits(0, "")
				const limit = 24 << 20 // a block for each file would take 375 MiB
				if heap.peak == 0 || heap.peak > before.HeapAlloc+limit {
					t.Errorf("%s workers: the live heap grew from %d to %d bytes", workers, before.HeapAlloc, heap.peak)
				}
				file := w.ReadFile(workers + ".parquet")
				footer := 8 + int(binary.LittleEndian.Uint32([]byte(file[len(file)-8:]))) // it names the run
				outputs = append(outputs, file[:len(file)-footer])
			}
			if outputs[0] != outputs[1] {
				t.Error("the output depends on the number of workers")
			}
		})
	}
}

// A part of many files is read in several batches.
func TestRowsOfManyFilesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	want := harness.Header
	from := writeSmallFiles(w, "csv", func(i int) string {
		switch {
		case i == 700:
			return harness.Header + "bad,x\n"
		case 800 < i && i < 1400: // whole batches without a row
			return harness.Header
		}
		want += strings.TrimPrefix(smallCSV(i), harness.Header)
		return smallCSV(i)
	})
	args := []string{"run", "--from", from, "--columns", "id:int64,name", "--to", w.Path("out") + "/", "--format", "parquet", "--workers", "4", "--checkpoint-rows", "500"}
	w.Call(production.Wiring(), args...).Exits(65, "").Says("f0700.csv")
	w.Call(production.Wiring(), append(args, "--on-bad-row", "reject", "--rejects-to", w.Path("rejects")+"/")...).Exits(0, "")
	w.Call(production.Wiring(), "run", "--from", w.Path("out/*.parquet"), "--to", w.Path("all.csv")).Exits(0, "")
	if got := w.ReadFile("all.csv"); got != want {
		t.Errorf("the rows differ:\n%s", got)
	}
	if rejects, _ := filepath.Glob(w.Path("rejects/sub*")); len(rejects) != 1 {
		t.Errorf("rejects: %v", rejects)
	} else if text, _ := os.ReadFile(rejects[0]); !bytes.Contains(text, []byte("bad,x")) {
		t.Errorf("rejects: %s", text)
	}
}
