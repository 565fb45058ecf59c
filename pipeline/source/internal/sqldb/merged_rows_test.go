package sqldb

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// limitedServer returns the numbers below rowsPerQuery for each query, on few connections.
type limitedServer struct {
	Database
	inUse chan struct{}
}

const rowsPerQuery = 50_000

func (s limitedServer) Read(ctx context.Context, r Relation, _ []Field) (Rows, error) {
	select {
	case s.inUse <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	rows := &countingRows{total: rowsPerQuery, end: io.EOF}
	if strings.Contains(r.Filter, "cut") {
		rows.end = io.ErrUnexpectedEOF
	}
	return releasingRows{rows, s.inUse}, nil
}

type releasingRows struct {
	Rows
	inUse chan struct{}
}

func (r releasingRows) Close() { <-r.inUse }

func TestReadMerged(t *testing.T) {
	server := limitedServer{inUse: make(chan struct{}, 2)}
	read := func(limit int, conditions ...string) (map[string]int, error) {
		rows := ReadMerged(t.Context(), server, Relation{}, conditions, nil)
		defer rows.Close()

		counts := map[string]int{}
		for range limit {
			row, err := rows.Append(nil)
			if err != nil {
				return counts, err
			}
			counts[string(row)]++
		}
		return counts, nil
	}

	counts, err := read(4*rowsPerQuery, "a", "b", "c")
	if err != io.EOF || len(counts) != rowsPerQuery {
		t.Fatalf("%d distinct rows ended with %v", len(counts), err)
	}
	for row, count := range counts {
		if count != 3 {
			t.Fatalf("the row %q came %d times from three queries", row, count)
		}
	}

	if _, err := read(4*rowsPerQuery, "a", "cut", "c"); err != io.ErrUnexpectedEOF {
		t.Errorf("a failed query ended the rows with %v", err)
	}

	if _, err := read(1, "a", "b", "c"); err != nil || len(server.inUse) > 0 {
		t.Errorf("%d connections are in use after an early Close: %v", len(server.inUse), err)
	}
}

// pacedServer takes some time for each row of 1,000 bytes, and counts its concurrent queries.
type pacedServer struct {
	Database
	perRow time.Duration

	mu         sync.Mutex
	open, peak int
}

func (s *pacedServer) Read(context.Context, Relation, []Field) (Rows, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.open++
	s.peak = max(s.peak, s.open)
	return &pacedRows{server: s, left: 20_000}, nil
}

type pacedRows struct {
	server *pacedServer
	left   int
}

func (r *pacedRows) Append(data []byte) ([]byte, error) {
	if r.left == 0 {
		return data, io.EOF
	}

	r.left--
	time.Sleep(r.server.perRow)
	return append(data, make([]byte, 1000)...), nil
}

func (r *pacedRows) Close() {
	r.server.mu.Lock()
	defer r.server.mu.Unlock()

	r.server.open--
}

func TestReadMergedAddsConnectionsOnlyIfOneIsSlow(t *testing.T) {
	const fast, slow = 5 * time.Microsecond, 50 * time.Microsecond
	for name, c := range map[string]struct {
		server, consumer time.Duration // for each row
		want             int
	}{
		"fast server":   {fast, 0, 1},
		"slow consumer": {fast, slow, 1},
		"slow server":   {slow, 0, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &pacedServer{perRow: c.server}
			rows := ReadMerged(t.Context(), server, Relation{}, []string{"a", "b", "c"}, nil)
			defer rows.Close()

			var row []byte
			var err error
			for err == nil {
				row, err = rows.Append(row[:0])
				time.Sleep(c.consumer)
			}
			if err != io.EOF || server.peak != c.want {
				t.Errorf("%s: %d concurrent queries ended with %v, want %d", name, server.peak, err, c.want)
			}
		})
	}
}
