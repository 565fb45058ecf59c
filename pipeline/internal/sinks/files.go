package sinks

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/runstate"
)

// PrepareSwaps tells each atomic directory which runs' output it may replace.
func PrepareSwaps(b *runstate.Begun, sinks []*features.Sink) {
	for i, sink := range sinks {
		if swapper := sink.Swapper; swapper != nil {
			for _, old := range b.Supersedes {
				swapper.Supersede(old.Run, append([]string{runstate.ManifestName(old.Run)}, old.Files[b.Sinks[i].Identity]...))
			}
		}
	}
}

// VisibleIn lists a run's published files.
func VisibleIn(ctx context.Context, run runstate.Token, sinks []*features.Sink, ids []runstate.SinkID) ([]runstore.AsideNames, error) {
	visible := []runstore.AsideNames{}
	for i, s := range sinks {
		lister := s.Lister
		if lister == nil {
			continue
		}
		names, err := lister.Visible(ctx, run, ids[i].Folders)
		if err != nil {
			return nil, err
		}
		if len(names) > 0 {
			visible = append(visible, runstore.AsideNames{To: ids[i].To, Names: names})
		}
	}
	return visible, nil
}

// CheckLinks is stage.LinkChecker for any sink.
func CheckLinks(ctx context.Context, sink *features.Sink, names []string) error {
	if checker := sink.LinkChecker; checker != nil {
		return checker.CheckLinks(ctx, names)
	}
	return nil
}
