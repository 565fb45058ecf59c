package files

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// A print has an entry for every file, so it is the part of an export's memory that grows with
// their number. The sources of one export share it, and it is encoded only once.

// compact makes a file share the strings that repeat in it and in the one before it.
func (p print) compact(i int) {
	f := &p.Files[i]
	if f.Last == f.First {
		f.Last = f.First
	}
	if i > 0 && f.HeadDigest == p.Files[i-1].HeadDigest {
		f.HeadDigest = p.Files[i-1].HeadDigest
	}
	if len(f.Dialect) == 0 {
		f.Dialect = nil
	}
}

// encodeFiles is json.Marshal(print{Files: files}) without the encoder's oversized buffer, which would
// stay in its pool.
func encodeFiles(files []file) (json.RawMessage, error) {
	if len(files) == 0 {
		return json.Marshal(print{Files: files})
	}
	entries := make([][]byte, len(files))
	for i := range files {
		var err error
		if entries[i], err = json.Marshal(&files[i]); err != nil {
			return nil, fmt.Errorf("encode the source's fingerprint: %w", err)
		}
	}
	entries[0] = append([]byte(`{"files":[`), entries[0]...)
	entries[len(files)-1] = append(entries[len(files)-1], "]}"...)
	return bytes.Join(entries, []byte{','}), nil
}

func decodePrint(own json.RawMessage) (p print, err error) {
	p.Files = make([]file, 0, bytes.Count(own, []byte(`"head_digest":`))) // growing it would take twice the memory
	if err := json.Unmarshal(own, &p); err != nil {
		return p, fmt.Errorf("decode the source fingerprint in the journal: %w", err)
	}
	for i := range p.Files {
		p.compact(i)
	}
	return p, nil
}
