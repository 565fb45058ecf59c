package runstate

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestBegunLineMatchesThePlainEncoding(t *testing.T) {
	large := `{"files":["` + strings.Repeat(`\u003c`, largeSource) + `"]}`
	for _, source := range [][]byte{nil, []byte("{ }\n"), []byte(`[ "a b", "\" c", "\\", "\\\" d" ]`), []byte(large)} {
		for _, plan := range []string{`{"source":` + sourceStandIn + `}`, large} {
			r := Record{At: time.Unix(1, 0).UTC(), Begun: &Begun{Journal: Format, Plan: []byte(plan), Source: source, Guarantee: `"source":` + sourceStandIn}}
			text, err := r.encode()
			if err != nil {
				t.Fatal(err)
			}
			want, _ := appendLine(nil, 0, text)
			if got, err := begunLine(r); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("got %.300s, %v\nwant %.300s", got, err, want)
			}
			plain, _ := decodeRecord(text)
			if got, err := decodeLine("journal", text, true, nil); err != nil || !reflect.DeepEqual(got, plain) {
				t.Fatalf("a source of %d bytes and a plan of %d decode differently: %v", len(source), len(plan), err)
			}
			unknown := bytes.Replace(text, []byte(`"guarantee"`), []byte(`"unknown"`), 1)
			if _, err := decodeLine("journal", unknown, true, nil); err == nil {
				t.Fatal("an unknown field was accepted")
			}
		}
	}
}

func TestBegunLineRejectsAnInvalidSource(t *testing.T) {
	if line, err := begunLine(Record{Begun: &Begun{Journal: Format, Source: []byte(`[1 2]`)}}); err == nil {
		t.Fatalf("encoded as %s", line)
	}
}
