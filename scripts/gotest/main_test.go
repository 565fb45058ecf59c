package main

import (
	"io"
	"strings"
	"testing"
)

func TestSummarize(t *testing.T) {
	const (
		pass = `{"Action":"pass","Package":"p","Test":"A"}`
		log  = `{"Action":"output","Package":"p","Test":"B","Output":"reason"}`
	)
	for _, c := range []struct {
		name, events, prints string
		ok                   bool
	}{
		{"package without tests", pass + `{"Action":"skip","Package":"q"}`, "1 tests passed", true},
		{"skip", pass + log + `{"Action":"skip","Package":"p","Test":"B"}`, "reason", false},
		{"failure", pass + log + `{"Action":"fail","Package":"p","Test":"B"}`, "reason", false},
		{"timeout", pass + log + `{"Action":"fail","Package":"p"}`, "reason", false},
		{"no tests", `{"Action":"pass","Package":"p"}`, "0 tests passed", false},
		{"not JSON", pass + "panic", "", false},
	} {
		var out strings.Builder
		err := summarize(&out, strings.NewReader(c.events), false)
		if (err == nil) != c.ok || !strings.Contains(out.String(), c.prints) {
			t.Errorf("%s: error %v, output %q", c.name, err, &out)
		}
	}
}

func TestFailureRepeatsItsFirstMessage(t *testing.T) {
	const events = `
		{"Action":"output","Package":"p","Test":"A","Output":"=== RUN   A\n"}
		{"Action":"output","Package":"p","Test":"A","Output":"    a_test.go:7: got 3, want 2\n"}
		{"Action":"output","Package":"p","Test":"A","Output":"    server_test.go:9: the server's log\n"}
		{"Action":"fail","Package":"p","Test":"A"}`
	const want = "FAIL: p A\n    a_test.go:7: got 3, want 2"

	err := summarize(io.Discard, strings.NewReader(events), false)
	if err == nil || err.Error() != want {
		t.Errorf("got the error %q, want %q", err, want)
	}
}
