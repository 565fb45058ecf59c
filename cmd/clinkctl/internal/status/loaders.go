package status

import (
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/load"
)

// LoaderText describes a loader in one line.
func LoaderText(s load.Status, now time.Time) string {
	text := fmt.Sprintf("%s: loader %s at %s: ", s.Job, s.Loader, s.Home)
	if s.Backlog == 0 {
		return ui.OneLine(text + "up to date")
	}

	text += fmt.Sprintf("%s to load, the oldest from %s ago", ui.Plural(int64(s.Backlog), "export", "exports"), ui.FormatAge(now.Sub(s.Oldest)))
	if f := s.Failure; f != nil {
		text += fmt.Sprintf("; stopped %s ago on %s, at run %s: %s", ui.FormatAge(now.Sub(f.At)), f.Host, f.Run, f.Cause)
	}
	return ui.OneLine(text)
}

// WithLoaders returns the health with a problem for each loader that has failed or, if maxAge is positive,
// that has left an export waiting for longer than that.
func (h Health) WithLoaders(loaders []load.Status, maxAge time.Duration, now time.Time) Health {
	for _, s := range loaders {
		isOverdue := maxAge > 0 && s.Backlog > 0 && now.Sub(s.Oldest) > maxAge
		if s.Failure == nil && !isOverdue {
			continue
		}

		text := LoaderText(s, now) + "; repeat its `clinkctl load` command"
		h.Problems = append(h.Problems, Problem{Code: outcome.Unavailable, Text: text})
		h.Verdict = h.Verdict.With(health.Failure("", text, ""))
	}
	return h
}
