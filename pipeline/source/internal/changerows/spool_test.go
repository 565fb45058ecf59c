package changerows

import "testing"

func TestSpoolMemoryDoesNotGrowWithTables(t *testing.T) {
	const rows = 20 // too few to fill a chunk
	s := &spool{dir: t.TempDir()}
	defer s.close()

	tables := make([]spooled, 1000)
	tuple := []Cell{{Kind: Present, Text: make([]byte, 1000)}}
	for row := range int64(rows) {
		for i := range tables {
			s.add(&tables[i], header{Commit: Commit{Position: int64(i)}, sequence: row}, []int{0}, tuple)
		}
	}
	if s.err != nil {
		t.Fatal(s.err)
	}

	buffered := 0
	for i, table := range tables {
		buffered += cap(table.last)

		var read int64
		for n := range len(table.chunks) + 1 {
			data, err := s.chunk(&table, n, nil)
			if err != nil {
				t.Fatal(err)
			}
			for ; len(data) > 0; read++ {
				if h := parseHeader(data); h.Position != int64(i) || h.sequence != read {
					t.Fatalf("row %d of table %d is %+v", read, i, h)
				}
				_, data = ParseTuple(nil, data[headerBytes:])
			}
		}
		if read != rows {
			t.Fatalf("table %d has %d rows, want %d", i, read, rows)
		}
	}

	if buffered > maxBufferedBytes {
		t.Errorf("the spool keeps %d bytes in memory", buffered)
	}
}
