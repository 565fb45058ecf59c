package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A mirror belongs to the job that has copied it. If another job replaces its rows, that job first adds
// a numbered takeover note to the table. Commits store how many of those notes their job has seen, so the
// former owner notices a takeover in one request, even if it has been renamed since.

func takeoverNote(number int) string { return fmt.Sprintf("%s/takeover-%06d", stage.Hidden, number) }

// MirrorOwner is the job that a mirror belongs to. Takeover notes store it.
type MirrorOwner struct {
	Job      string                `json:"job"`
	Identity *runstate.JobIdentity `json:"job_identity,omitempty"`
	Run      runstate.Token        `json:"run"`
}

// Is reports whether the owner has the name and the variables of a plan's job.
func (o MirrorOwner) Is(p plan.Plan) bool {
	export := ownership.Export{Run: o.Run, Name: o.Job, Identity: o.Identity}
	return o.Job == p.Name && !ownership.Job{Plan: &p}.Classify(export).OtherValue
}

// LastTakeover returns how often a table was taken over, and by which job the last time. The owner is
// nil if that has never happened. expected is the likely count, and only saves requests.
func LastTakeover(ctx context.Context, table *features.Sink, expected int) (count int, owner *MirrorOwner, _ error) {
	count, note, err := sinks.LastNote(ctx, table, takeoverNote, expected)
	if err != nil || count == 0 {
		return 0, nil, err
	}

	owner = &MirrorOwner{}
	if err := json.Unmarshal(note, owner); err != nil {
		return 0, nil, fmt.Errorf("decode %s: %w", takeoverNote(count), err)
	}
	return count, owner, nil
}

// LastMirrorWriter returns the job of a table's newest manifest if that job captures changes, and
// otherwise nil. It lists all manifests, so it is only for a table that is about to be copied.
func LastMirrorWriter(ctx context.Context, table *features.Sink) (*MirrorOwner, error) {
	names, err := table.Manifests(ctx)
	if err != nil || len(names) == 0 {
		return nil, err
	}

	m, err := readManifest(ctx, table, slices.Max(names))
	if err != nil || m == nil {
		return nil, err
	}

	if !strings.HasPrefix(m.Position, "log position ") {
		return nil, nil
	}
	return &MirrorOwner{Job: m.Job, Identity: m.Identity, Run: m.Run}, nil
}

// TakeOver makes a job the owner of a table, as its takeover with the given number. It returns
// stage.ErrOvertaken if another process was first.
func TakeOver(ctx context.Context, table *features.Sink, number int, owner MirrorOwner) error {
	note, err := json.Marshal(owner)
	if err != nil {
		return err
	}

	err = table.PutNote(ctx, takeoverNote(number), note)
	if errors.Is(err, fs.ErrExist) {
		return stage.ErrOvertaken
	}
	return err
}

// HasOnlyMirrors reports whether every destination of a job's rows is a mirror. Unlike
// Plan.OnlyMirrors, it also handles a job of many tables.
func HasOnlyMirrors(p plan.Plan) bool {
	if !p.ManyTables() {
		return p.OnlyMirrors()
	}

	isOther := func(s plan.Sink) bool { return !s.Mirrors() && !s.Rejects }
	return !slices.ContainsFunc(p.Rules, func(rule plan.TableRule) bool { return slices.ContainsFunc(rule.Sinks, isOther) })
}
