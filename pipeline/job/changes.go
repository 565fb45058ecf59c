package job

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

const defaultStep = 256 << 20

var slotName = regexp.MustCompile(`^[a-z0-9_]{0,63}$`)

// replicaIdentity reads set_replica_identity, which is a boolean or all.
func replicaIdentity(top *section) (set, all bool) {
	k := setting.Key{Path: "set_replica_identity", Choices: []string{"false", "true", "all"}, Default: "false"}
	set = decode.Get(top.mapping(), k, false, func(v any) (bool, error) {
		if v == "all" {
			all = true
			return true, nil
		}
		set, err := decode.Bool(v)
		if err != nil {
			return false, errors.New("must be true, false or all")
		}
		return set, nil
	})
	return set, all
}

// checkCapturedSource reports a source that has no log of changes, and settings that its log lacks.
func (d *decoding) checkCapturedSource(top *section, p *plan.Plan) {
	can := p.Source.Capabilities()
	isUnknown := p.Source.Connector == "" && (p.Source.Path == "" || d.env.Loose)
	if !can.ChangeLog && !isUnknown {
		top.problem("incremental", "changes needs a PostgreSQL, MySQL or MariaDB source; use %s for another database, or %s", advice.Value("incremental", "cursor"), advice.Value("incremental", "files"))
	} else if p.Source.Query != "" {
		top.problem("incremental", "changes cannot follow a query; use %s or %s, with where and select", advice.Key("source.table"), advice.Key("source.tables"))
	}

	if can.ChangeLog && !can.ReplicationSlots {
		top.forbid([]string{"slot", "publication", "create_slot", "set_replica_identity", "keep_dropped_partitions"}, advice.Plain("applies only to a PostgreSQL source; remove it"))
	}
	if !slotName.MatchString(p.Incremental.Changes.Slot) {
		top.problem("slot", "must have at most 63 lowercase letters, digits and underscores")
	}
}

// copyInSteps gives commit: checkpoint its meaning for change capture. Each step of a copy is a run of
// its own, which commits once.
func copyInSteps(p *plan.Plan) {
	if p.CapturesChanges() {
		p.Incremental.Changes.CopyInSteps = p.CommitCheckpoints
		p.CommitCheckpoints = false
	}
}

// sliceSubtasks applies subtasks to the slices of a job's only table, with the same default as for many.
func sliceSubtasks(p *plan.Plan, isSet bool) {
	if !p.CapturesChanges() || !p.Incremental.Changes.CopyInSteps || !p.OnlyMirrors() {
		return
	}

	p.Incremental.Changes.SliceSubtasks = plan.DefaultTableSubtasks
	if isSet {
		p.Incremental.Changes.SliceSubtasks = p.Subtasks
	}
	p.Subtasks = 1
}

// mirror makes a sink that upserts apply captured changes.
func (s *section) mirror(backend *stage.Backend, options map[string]any) {
	if !features.CanMirror(*backend) {
		s.problem("mode", "the %s backend cannot mirror captured changes; use PostgreSQL, MySQL or Iceberg", backend.Name)
		return
	}
	options["changes"] = true
	s.forbid([]string{"version_column", "queue", features.OnCascade}, advice.Textf("has no use with %s, which applies the source's order; remove it", advice.Value("incremental", "changes")))
}

// checkCapture rejects the settings that would lose changes, and adds the columns that describe them.
func (d *decoding) checkCapture(top *section, p *plan.Plan) {
	if !p.CapturesChanges() {
		return
	}

	for i, s := range p.RowSinks() {
		if s.Mirrors() && p.Rejects() {
			d.problem(sinkPath(i), "is a mirror, which a rejected change would leave wrong; remove %s and %s", advice.Key("on_bad_row"), advice.Key("on_constraint"))
		}
		if s.Mirrors() && p.Incremental.Changes.KeepDroppedPartitions {
			d.problem(sinkPath(i), "is a mirror, which holds only the source's present rows; remove %s, or give the mirror its own job", advice.Key("keep_dropped_partitions"))
		}
		if !s.Mirrors() && p.Incremental.Changes.CopyOnLogGap {
			d.problem(sinkPath(i), "receives every change, and a copy cannot make up for lost ones; remove %s, which is only for mirrors", advice.Key("on_log_gap"))
		}
		if s.Records != nil && s.Records.TombstoneKey != "" {
			d.problem(fmt.Sprintf("sinks.%d.kafka.tombstones", i), "cannot express a truncate, so it cannot be used with %s; remove it, and read %s", advice.Value("incremental", "changes"), stage.RowKind)
		}
	}

	if p.OnEmpty == plan.EmptyFail {
		top.problem("on_empty", "cannot be fail with %s; monitor the job with status --check --max-age", advice.Value("incremental", "changes"))
	}
	changes.KeepColumns(p)
}
