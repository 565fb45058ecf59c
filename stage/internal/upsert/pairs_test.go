package upsert

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// recorder is a store that lists the operations that it receives.
type recorder struct {
	*memory
	ops []string
}

func (r *recorder) Table(context.Context, Columns) (Table, error) { return recorderTable{r: r}, nil }

type recorderTable struct {
	Table
	r *recorder
}

func (t recorderTable) Apply(ctx context.Context, b Batch) error {
	r := t.r
	for _, op := range b.Rows {
		if op.From != nil {
			r.ops = append(r.ops, fmt.Sprintf("%s>%s", op.From.Field(0), op.Key.Field(0)))
		} else {
			r.ops = append(r.ops, map[bool]string{true: "-", false: "+"}[op.Delete]+string(op.Key.Field(0)))
		}
	}
	return r.Swap(ctx, b.Receipt)
}

var kindNames = strings.NewReplacer("B", "update_before ", "A", "update_after ", "I", "insert ", "D", "delete ")

func TestPairsAtAnyBatchSize(t *testing.T) {
	for rows, want := range map[string]string{
		"Bx Ax": "+x", "Bx Ix": "+x", "Bx Ay": "x>y", "Bx Iy": "-x +y", "Bx": "-x", "Dx Ax": "-x +x",
		"Bx By Ax Ay": "+x +y", "Bx Ay By Ax": "x>y y>x", "Bx By Ax": "-y +x", "Bx Iy Ix": "-x +y +x",
		"Bx By Ax Bz Ay Az": "+x +y +z", "Bx Bx Ax Ax": "+x +x", "Bx Dx Ax": "-x -x +x",
	} {
		for size := 1; size < 5; size++ {
			m, s, _ := twoProcesses(t, t.TempDir())
			r := &recorder{memory: m}
			s.store, s.cfg.BatchRows = r, size
			commit(t, s, oldRun, spoolRows(t, s, oldRun, kindNames.Replace(rows)))
			c, err := s.Changes(t.Context(), oldRun)
			if got := strings.Join(r.ops, " "); got != want || err != nil || int(c.Upserts+c.Deletes+c.Netted) != len(strings.Fields(rows)) {
				t.Errorf("%s in batches of %d: got %s, want %s; %+v, %v", rows, size, got, want, c, err)
			}
		}
	}
}

func TestInPair(t *testing.T) {
	_, s, _ := twoProcesses(t, t.TempDir())
	w, err := s.Open(t.Context(), runstate.Artifact{Run: oldRun, Attempt: 1, Checkpoint: 1}, changelog)
	must(t, err)
	for _, row := range strings.Fields("Ix Bx! Ax Bx! Ay Bx! By! Ax! Iz! Ay Bx! Iy! Dx") {
		row, want := strings.CutSuffix(row, "!")
		must(t, stage.Write(t.Context(), w, batchOf(kindNames.Replace(row))))
		if got := w.(stage.Pairer).InPair(); got != want {
			t.Fatalf("after %s: %v", row, got)
		}
	}
	must(t, w.Discard(t.Context()))
}

func TestMarkKeepsTheOperation(t *testing.T) {
	for _, size := range []int{0, 125, 126, 127, 20000} {
		op := Op{Key: Tuple{}.Append(make([]byte, size)), Values: Tuple{}.Append(nil, []byte("v"))}
		plain, marked := appendOp(nil, op), markAfter(appendOp(nil, op), 0)
		if kindOf(plain, true) != insertRow || kindOf(marked, true) != afterRow || !reflect.DeepEqual(decodeOp(marked), op) {
			t.Errorf("a key of %d bytes", size)
		}
	}
}

func TestDiskMapStaysWithinItsLimit(t *testing.T) {
	_, s, _ := twoProcesses(t, t.TempDir())
	m := s.newDiskMap()
	defer m.close()
	const keys = 2000
	m.limit = 10
	for n := range int64(keys) {
		m.set(numberKey(0, n), n+1)
		m.set(numberKey(0, n/2), 0)
	}
	for n := range int64(keys) {
		if got, want := m.get(numberKey(0, n)), (n+1)*(n/(keys/2)); got != want || m.err != nil || len(m.memory) > m.limit {
			t.Fatalf("key %d: got %d, want %d; %v", n, got, want, m.err)
		}
	}
}
