package publish

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
)

func TestEncodeMarkMatchesMarshal(t *testing.T) {
	for pad := range 16 { // moves each character across the end of a piece
		for _, repeat := range []int{0, 1, 20_000} {
			journal := strings.Repeat("x", pad) + strings.Repeat("\"é😀\u2028<\\\n", repeat)
			m := Mark{Format: MarkFormat, Key: `,"journal":"`, Journal: journal, Manifests: []string{`{"journal":""}`}}
			want, _ := json.Marshal(m)
			got, err := encodeMark(m, io.NewSectionReader(strings.NewReader(journal), 0, int64(len(journal))))
			if err != nil || string(got) != string(want)+"\n" {
				t.Fatalf("%d bytes of padding, %d repeats: the encodings differ (%v)", pad, repeat, err)
			}
		}
	}
}
