package repair

import (
	"context"
	"errors"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// location is a destination that the operator has named, or the directory of a table below it.
type location struct {
	stage.Place
	root string // the address of that destination
}

func (l location) relative() string {
	return strings.TrimPrefix(strings.TrimPrefix(l.To, l.root), "/")
}

// withMembers returns each place, followed by the directories of its tables.
func (operator *Operator) withMembers(ctx context.Context, places []stage.Place) (all []location, _ error) {
	for _, at := range places {
		members, err := operator.Members(ctx, at)
		if err != nil {
			return nil, outcome.DestinationFailure(at.To, err)
		}
		all = append(all, location{at, at.To})
		for _, member := range members {
			all = append(all, location{member, at.To})
		}
	}
	return all, nil
}

// unmarkedAbove fails if a place is the directory of one table, and a root above it holds the run's
// mark. A directory that cannot be read is not taken for a root.
func (operator *Operator) unmarkedAbove(ctx context.Context, at stage.Place, run runstate.Token) error {
	if backend, err := operator.Catalog.Backend(at.To); err != nil || backend.Store == nil {
		return nil
	}
	for _, dir := range history.Parents(at.To) {
		err := operator.Sinks.Peek(ctx, stage.Place{To: dir, Reach: at.Reach, Shape: at.Shape}, func(sink *features.Sink) error {
			if sink.Finder == nil {
				return nil
			}
			return operator.unmarked(ctx, sink.Finder, sink, dir, run)
		})
		if marked, ok := errors.AsType[*outcome.Failure](err); ok {
			return marked
		}
	}
	return nil
}
