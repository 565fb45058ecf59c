package cli

import (
	"io"
	"os"
	"slices"

	"golang.org/x/term"

	"github.com/clinkctl/clinkctl/internal/retry"
)

// watchStatus refreshes the status until it is interrupted or q is pressed. It redraws in place
// on a terminal and appends elsewhere.
func (a *app) watchStatus(home stateLocation, v statusFlags, look func() ([]runStatus, error)) error {
	ctx, stop := signalContext()
	defer stop()
	out := &terminal{out: a.streams.Out}
	defer out.leave()
	if _, draws := screenOf(a.streams.Out, a.wiring.Getenv); draws && !v.json {
		defer readKeys(stop)()
	}
	for {
		runs, err := look()
		if err != nil {
			return err
		}
		if s, draws := screenOf(a.streams.Out, a.wiring.Getenv); draws && !v.json {
			out.draw(s.watchFrame(home, runs))
		} else if err := a.showStatus(home, v, runs); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, watchPeriod); err != nil {
			return nil // interruption is the normal exit
		}
	}
}

// watchFrame renders one screen: the table, then progress bars for live runs.
func (s screen) watchFrame(home stateLocation, runs []runStatus) (lines []string) {
	for _, l := range s.table(home, runs) {
		for _, text := range hardWrap(l.text, s.width-1) {
			lines = append(lines, s.paint(text, l.colour))
		}
	}
	for _, r := range runs {
		if r.Live {
			lines = append(lines, "")
			lines = append(lines, s.bars(r.Job+" "+r.keyText(), r.Progress, max(1, s.height/2))...)
		}
	}
	lines = append(lines, "", shorten("Press q to quit", s.width-1))
	if over := len(lines) - (s.height - 1); over > 0 { // keep the header and the most urgent runs
		lines = slices.Delete(lines, 1, min(1+over, len(lines)))
	}
	return lines
}

// hardWrap breaks a line every width characters.
func hardWrap(text string, width int) (lines []string) {
	runes := []rune(text)
	for width > 0 && len(runes) > width {
		lines, runes = append(lines, string(runes[:width])), runes[width:]
	}
	return append(lines, string(runes))
}

// readKeys puts the terminal in raw mode until restore is called, and calls stop on q or Ctrl-C.
func readKeys(stop func()) (restore func()) {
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
