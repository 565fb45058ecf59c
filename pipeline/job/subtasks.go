package job

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
)

const (
	subtasksKey  = "subtasks"
	autoSubtasks = "auto"

	// maxAutoSubtasks limits the load that a job puts on its source without being asked to.
	maxAutoSubtasks = 4
)

// subtasks reads the number of subtasks. It returns fallback if the setting is missing or auto.
func subtasks(top *section, fallback int64) int {
	key := setting.Key{
		Path:    subtasksKey,
		Takes:   []setting.Kind{setting.Whole},
		Choices: []string{autoSubtasks},
		Default: autoSubtasks,
		Least:   1,
		Most:    maxSubtasks,
	}
	return int(decode.Get(top.mapping(), key, fallback, func(v any) (int64, error) {
		if v == autoSubtasks {
			return fallback, nil
		}
		return decode.Int(1, maxSubtasks)(v)
	}))
}

// hasNumberOfSubtasks reports whether the job chooses its number of subtasks itself.
func hasNumberOfSubtasks(top *section) bool {
	return top.has(subtasksKey) && top.values[subtasksKey] != autoSubtasks
}

// decodeAutoSubtasks applies subtasks: auto to a job whose source and sinks are decoded. Each subtask
// has at least one worker, so a limit on the workers also limits the subtasks.
func decodeAutoSubtasks(top *section, job *Job) {
	if !hasNumberOfSubtasks(top) && suitsAutoSubtasks(job.Plan) {
		job.Plan.AutoSubtasks = min(maxAutoSubtasks, cmp.Or(job.Workers, maxAutoSubtasks))
	}
}

// suitsAutoSubtasks reports whether a plan can read its only table on several connections, at no other
// cost than a file for each.
func suitsAutoSubtasks(p plan.Plan) bool {
	isOneSnapshot := p.Source.Table != "" && len(p.Source.Tables) == 0 && !p.Source.ByRanges && !p.CapturesChanges()
	if !isOneSnapshot || !p.Source.Capabilities().SharedSnapshots {
		return false
	}

	// yield_after needs a connection to watch the locks, and the readers might take the role's or the
	// pooler's last one.
	if p.YieldAfter > 0 {
		return false
	}

	// Each subtask would buffer rows and write a file for every partition. A table may be partitioned
	// without the job's saying so.
	isPartitioned := slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool { return len(s.PartitionBy) > 0 })
	_, toTables := p.Records()
	needsOrder := p.Serial() || p.Changelog()
	return len(p.RowSinks()) > 0 && !isPartitioned && !toTables && !needsOrder
}
