package loaders

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
)

// Failure is why a loader has stopped at an export.
type Failure struct {
	Run   runstate.Token `json:"run"`
	Table string         `json:"table,omitempty"`
	// Cause has none of the command's arguments or output, which may hold secrets.
	Cause string    `json:"cause"`
	At    time.Time `json:"at"`
	Host  string    `json:"host"`
}

// RecordFailure replaces the last failure of a selection.
func (p *Progress) RecordFailure(ctx context.Context, selectionID string, f Failure) error {
	id := fmt.Sprintf("%s-%s-%d", f.Run, selectionID, f.At.UnixNano())
	if err := p.put(ctx, kindFailed, f, id); err != nil {
		return err
	}

	earlier := slices.DeleteFunc(p.failures(selectionID), func(other string) bool { return other == id })
	return p.remove(ctx, kindFailed, earlier...)
}

// ClearFailure deletes the failure of a selection, if it has one.
func (p *Progress) ClearFailure(ctx context.Context, selectionID string) error {
	return p.remove(ctx, kindFailed, p.failures(selectionID)...)
}

// LastFailure returns the failure of a selection, or nil if it has none or its run has been settled since.
func (p *Progress) LastFailure(ctx context.Context, selectionID string) (last *Failure, _ error) {
	for _, id := range p.failures(selectionID) {
		run, _, _ := strings.Cut(id, "-")
		if p.IsSettled(runstate.Token(run)) {
			continue
		}

		f := Failure{Run: runstate.Token(run)}
		found, err := p.read(ctx, kindFailed, id, &f)
		if err != nil {
			return nil, err
		}
		if found && (last == nil || f.At.After(last.At)) {
			last = &f
		}
	}
	return last, nil
}

func (p *Progress) failures(selectionID string) []string {
	return slices.DeleteFunc(p.ids(kindFailed), func(id string) bool { return !strings.Contains(id, "-"+selectionID+"-") })
}
