package ui

import (
	"io"
	"os"

	"golang.org/x/term"
)

// ReadKeys puts the terminal in raw mode until restore is called, and calls stop on q or Ctrl-C.
func ReadKeys(stop func()) (restore func()) {
	in := int(os.Stdin.Fd())
	before, err := term.MakeRaw(in)
	if err != nil {
		return func() {} // not a terminal; rely on signals
	}
	go func() { // runs until exit, since a terminal read cannot be cancelled
		var key [1]byte
		for {
			if _, err := io.ReadFull(os.Stdin, key[:]); err != nil {
				return
			}
			if key[0] == 'q' || key[0] == 'Q' || key[0] == 3 {
				stop()
			}
		}
	}()
	return func() { _ = term.Restore(in, before) } // best effort
}
