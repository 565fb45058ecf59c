//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/sink/features"
)

var _ features.Maintainer = (*sink)(nil)

// maintainer is the state of one Maintain call.
type maintainer struct {
	*sink
	features.Maintenance
	steps  []features.MaintenanceStep
	serial int // of the last file or note that it has named
}

// Maintain implements features.Maintainer.
func (s *sink) Maintain(ctx context.Context, request features.Maintenance) ([]features.MaintenanceStep, error) {
	if request.AfterRun && !s.maintainsAfterRuns() {
		return nil, nil
	}
	leave, err := s.gate.Enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()

	release, err := s.reserve(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer release()

	t, err := s.reload(ctx)
	if err != nil {
		return nil, err
	}
	if s.amazonTables() {
		return []features.MaintenanceStep{{Kind: "snapshots", Name: "all", Skipped: "Amazon S3 Tables maintains the table"}}, nil
	}

	m := &maintainer{sink: s, Maintenance: request}
	if !mayDelete(t) {
		return m.withoutDeleting(ctx, t)
	}

	// Orphans are removed first, or else a compaction that is killed every time would keep adding to them.
	// Files that a killed compaction has written for the current snapshot become orphans only once another
	// commit has succeeded, so they need a second pass.
	waiting, orphansErr := m.removeOrphans(ctx)
	t, compactErr := m.compact(ctx, t)
	if waiting && orphansErr == nil && !m.DryRun {
		_, orphansErr = m.removeOrphans(ctx)
	}
	err = errors.Join(orphansErr, compactErr, m.expire(ctx, t))
	return m.steps, err
}

// withoutDeleting does nothing, since a compaction would only add files. It warns if one is due.
func (m *maintainer) withoutDeleting(ctx context.Context, t *table.Table) ([]features.MaintenanceStep, error) {
	const reason = "the table has gc.enabled=false"
	m.DryRun = true
	_, err := m.compact(ctx, t)
	for i := range m.steps {
		m.steps[i].Warn = true
		m.steps[i].Skipped = "a compaction is due, but " + reason + "; set that to true or, if something else maintains the table, set iceberg.maintain to false"
	}
	return append(m.steps, features.MaintenanceStep{Kind: "snapshots", Name: "all", Skipped: reason}), err
}

func readMaintain(s *settings, v any) error {
	on, err := strconv.ParseBool(fmt.Sprint(v))
	if err != nil {
		return errors.New("must be true or false")
	}
	s.maintain = &on
	return nil
}

// maintainsAfterRuns reports whether each run maintains the table. By default, it does so only if an
// upsert job has created the table.
func (s *sink) maintainsAfterRuns() bool {
	if s.maintain != nil {
		return *s.maintain
	}
	return s.opened.Properties()[createdForProperty] == modeUpsert
}

func mayDelete(t *table.Table) bool {
	return strings.EqualFold(t.Properties().Get("gc.enabled", "true"), "true")
}

// next returns a new number for the name of a file or note.
func (m *maintainer) next() int {
	m.serial++
	return m.serial
}

// report records a step that ended with err. It returns err unless that is a conflict.
func (m *maintainer) report(step features.MaintenanceStep, err error) error {
	if errors.Is(err, errConflict) {
		step.Skipped = errConflict.Error()
		step.Warn = true
	} else if err != nil {
		return fmt.Errorf("maintain table %s (%s): %w", m.table, step.Kind, err)
	}
	m.steps = append(m.steps, step)
	return nil
}

// unchanged returns errConflict if t is no longer the table's current version.
func (m *maintainer) unchanged(ctx context.Context, t *table.Table) error {
	now, err := m.reload(ctx)
	if err == nil && now.MetadataLocation() != t.MetadataLocation() {
		return errConflict
	}
	return err
}

// orConflict attributes a failure to another writer if there was one, whose own maintenance may have
// deleted the files of t.
func (m *maintainer) orConflict(ctx context.Context, t *table.Table, err error) error {
	if err != nil && errors.Is(m.unchanged(ctx, t), errConflict) {
		return errConflict
	}
	return err
}

// send commits updates unless a branch or tag of t has moved, and returns the resulting table. applied
// decides the outcome from that table, because the catalog's reply can be lost or wrong.
func (m *maintainer) send(ctx context.Context, t *table.Table, applied func(*table.Table) bool, updates ...table.Update) (*table.Table, error) {
	requirements := []table.Requirement{table.AssertTableUUID(t.Metadata().TableUUID()), table.AssertCurrentSchemaID(t.Schema().ID)}
	for name, ref := range t.Metadata().Refs() {
		requirements = append(requirements, table.AssertRefSnapshotID(name, &ref.SnapshotID))
	}
	_, failed := m.commitUpdates(ctx, t.Metadata(), requirements, updates...)

	after, err := m.reload(ctx)
	switch {
	case err != nil:
		return nil, errors.Join(failed, err)
	case applied(after):
		return after, nil
	case after.MetadataLocation() != t.MetadataLocation():
		return nil, errConflict
	case failed == nil:
		return nil, errors.New("the catalog accepted the commit, but the table does not show it")
	}
	return nil, explain("commit", failed)
}
