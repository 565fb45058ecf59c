package sqldb

import (
	"context"
	"io"
	"strings"
	"testing"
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
