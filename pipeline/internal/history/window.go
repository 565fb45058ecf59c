package history

import (
	"bytes"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
)

// FirstRunAt returns the lowest ID that a run can have if it begins at t or later.
func FirstRunAt(t time.Time) runstate.Token {
	run, _ := runstate.NewToken(t, bytes.NewReader(make([]byte, 4))) // it needs no more bytes
	return run
}
