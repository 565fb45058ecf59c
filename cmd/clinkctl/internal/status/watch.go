package status

import (
	"slices"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
)

// WatchFrame renders one screen: the table, then progress bars for live runs.
func WatchFrame(s ui.Screen, state string, runs []Run) (lines []string) {
	for _, l := range runTable(s, state, runs) {
		for _, text := range hardWrap(l.text, s.Width-1) {
			lines = append(lines, s.Paint(text, l.colour))
		}
	}
	for _, r := range runs {
		if r.Live {
			lines = append(lines, "")
			lines = append(lines, s.Bars(r.Job+" "+r.keyText(), r.Progress, max(1, s.Height/2))...)
		}
	}
	lines = append(lines, "", ui.Shorten("Press q to quit", s.Width-1))
	if over := len(lines) - (s.Height - 1); over > 0 { // keep the header and the most urgent runs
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
