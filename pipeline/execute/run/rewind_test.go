package run

import (
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

func TestLogIsNotRewound(t *testing.T) {
	b := &runstate.Begun{Position: &runstate.Position{Cursor: runstate.LogCursor, Low: "0/16B3748"}, Sinks: []runstate.SinkID{{}}}
	if got := new(Runner).rewindAdvice(b, []runstate.Handle{{}}, nil); got != "" {
		t.Errorf("got the advice %q", got)
	}
}
