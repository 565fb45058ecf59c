package plan

import (
	"encoding/json"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/runstate"
)

// Stored is the JSON form of a plan, in journals and commit records. Digest hashes it, so the order of
// the fields must stay, and a new field must be omitted by default.
type Stored struct {
	Name              string                `json:"name"`
	Source            Source                `json:"source"`
	Columns           []runstate.Column     `json:"columns"`
	Infer             bool                  `json:"infer,omitempty"`
	Copied            bool                  `json:"copied,omitempty"`
	Sinks             []Sink                `json:"sinks"`
	Subtasks          int                   `json:"subtasks"`
	Checkpoint        Checkpoint            `json:"checkpoint"`
	OnEmpty           OnEmpty               `json:"on_empty"`
	MaxRejects        int64                 `json:"max_rejects,omitempty"`
	OnPending         OnPending             `json:"on_pending"`
	ExactlyOnce       bool                  `json:"exactly_once,omitempty"`
	CommitWait        Duration              `json:"commit_wait"`
	MaxRun            Duration              `json:"max_run,omitempty"`
	MaxDowntime       Duration              `json:"max_downtime,omitempty"`
	AutoSubtasks      int                   `json:"auto_subtasks,omitempty"`
	Revision          int                   `json:"revision,omitempty"`
	Regroup           bool                  `json:"regroup,omitempty"`
	ExpectRows        *int64                `json:"expect_rows,omitempty"`
	MinRows           int64                 `json:"min_rows,omitempty"`
	Checks            Checks                `json:"checks,omitzero"`
	Selected          []runstate.Column     `json:"selected,omitempty"`
	CommitCheckpoints bool                  `json:"commit_checkpoints,omitempty"`
	Incremental       *Incremental          `json:"incremental,omitempty"`
	AddColumns        bool                  `json:"add_columns,omitempty"`
	Evolve            bool                  `json:"evolve,omitempty"`
	Follow            bool                  `json:"follow,omitempty"`
	Extend            bool                  `json:"extend,omitempty"`
	OnlyOwnTables     bool                  `json:"only_own_tables,omitempty"`
	YieldAfter        Duration              `json:"yield_after,omitempty"`
	KeepDefinitions   bool                  `json:"keep_definitions,omitempty"`
	PostponeTables    bool                  `json:"postpone_tables,omitempty"`
	FailIncomplete    bool                  `json:"fail_incomplete,omitempty"`
	AcceptsEmpty      bool                  `json:"accepts_empty,omitempty"`
	FailExisting      bool                  `json:"fail_existing,omitempty"`
	FailBadRows       bool                  `json:"fail_bad_rows,omitempty"`
	Types             []runstate.Column     `json:"types,omitempty"`
	Resolved          Resolved              `json:"resolved,omitzero"`
	Where             string                `json:"where,omitempty"`
	Select            string                `json:"select,omitempty"`
	Inputs            []Input               `json:"inputs,omitempty"`
	Unmasked          []string              `json:"unmasked,omitempty"`
	EnvDigests        map[string]string     `json:"getenv,omitempty"`
	KeySets           []string              `json:"key_sets,omitempty"`
	Rules             []TableRule           `json:"tables,omitempty"`
	Identity          *runstate.JobIdentity `json:"identity,omitempty"`
	Templates         map[string]string     `json:"templates,omitempty"`
	Owns              []string              `json:"owns,omitempty"`
	History           *History              `json:"history,omitempty"`
	Rerun             shell.Words           `json:"rerun,omitempty"`
	Given             *advice.Job           `json:"given,omitempty"`
	Request           Request               `json:"request,omitempty"`
	Requested         json.RawMessage       `json:"requested,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (p Plan) MarshalJSON() ([]byte, error) {
	return json.Marshal(Stored{
		Name:              p.Name,
		Source:            p.Source,
		Columns:           p.Columns,
		Infer:             p.Infer,
		Copied:            p.Copied,
		Sinks:             p.Sinks,
		Subtasks:          p.Subtasks,
		Checkpoint:        p.Checkpoint,
		OnEmpty:           p.OnEmpty,
		MaxRejects:        p.MaxRejects,
		OnPending:         p.OnPending,
		ExactlyOnce:       p.ExactlyOnce,
		CommitWait:        p.CommitWait,
		MaxRun:            p.MaxRun,
		MaxDowntime:       p.MaxDowntime,
		AutoSubtasks:      p.AutoSubtasks,
		Revision:          p.Revision,
		Regroup:           p.Regroup,
		ExpectRows:        p.ExpectRows,
		MinRows:           p.MinRows,
		Checks:            p.Checks,
		Selected:          p.Selected,
		CommitCheckpoints: p.CommitCheckpoints,
		Incremental:       p.Incremental,
		AddColumns:        p.AddColumns,
		Evolve:            p.Evolve,
		Follow:            p.Follow,
		Extend:            p.Extend,
		OnlyOwnTables:     p.OnlyOwnTables,
		YieldAfter:        p.YieldAfter,
		KeepDefinitions:   p.KeepDefinitions,
		PostponeTables:    p.PostponeTables,
		FailIncomplete:    p.FailIncomplete,
		AcceptsEmpty:      p.AcceptsEmpty,
		FailExisting:      p.FailExisting,
		FailBadRows:       p.FailBadRows,
		Types:             p.Types,
		Resolved:          p.Resolved,
		Where:             p.Where,
		Select:            p.Select,
		Inputs:            p.Inputs,
		Unmasked:          p.Unmasked,
		EnvDigests:        p.EnvDigests,
		KeySets:           p.KeySets,
		Rules:             p.Rules,
		Identity:          p.Identity,
		Templates:         p.Templates,
		Owns:              p.Owns,
		History:           p.History,
		Rerun:             p.Rerun,
		Given:             p.Given,
		Request:           p.Request,
		Requested:         p.Requested,
	})
}

// UnmarshalJSON implements json.Unmarshaler. Integer options come back as int, as they do from a job file.
func (p *Plan) UnmarshalJSON(text []byte) (err error) {
	*p, err = Decode(text)
	return err
}

func (s Stored) plan() Plan {
	return Plan{
		Name:              s.Name,
		Source:            s.Source,
		Columns:           s.Columns,
		Infer:             s.Infer,
		Copied:            s.Copied,
		Sinks:             s.Sinks,
		Subtasks:          s.Subtasks,
		Checkpoint:        s.Checkpoint,
		OnEmpty:           s.OnEmpty,
		MaxRejects:        s.MaxRejects,
		OnPending:         s.OnPending,
		ExactlyOnce:       s.ExactlyOnce,
		CommitWait:        s.CommitWait,
		MaxRun:            s.MaxRun,
		MaxDowntime:       s.MaxDowntime,
		AutoSubtasks:      s.AutoSubtasks,
		Revision:          s.Revision,
		Regroup:           s.Regroup,
		ExpectRows:        s.ExpectRows,
		MinRows:           s.MinRows,
		Checks:            s.Checks,
		Selected:          s.Selected,
		CommitCheckpoints: s.CommitCheckpoints,
		Incremental:       s.Incremental,
		AddColumns:        s.AddColumns,
		Evolve:            s.Evolve,
		Follow:            s.Follow,
		Extend:            s.Extend,
		OnlyOwnTables:     s.OnlyOwnTables,
		YieldAfter:        s.YieldAfter,
		KeepDefinitions:   s.KeepDefinitions,
		PostponeTables:    s.PostponeTables,
		FailIncomplete:    s.FailIncomplete,
		AcceptsEmpty:      s.AcceptsEmpty,
		FailExisting:      s.FailExisting,
		FailBadRows:       s.FailBadRows,
		Types:             s.Types,
		Resolved:          s.Resolved,
		Where:             s.Where,
		Select:            s.Select,
		Inputs:            s.Inputs,
		Unmasked:          s.Unmasked,
		EnvDigests:        s.EnvDigests,
		KeySets:           s.KeySets,
		Rules:             s.Rules,
		Identity:          s.Identity,
		Templates:         s.Templates,
		Owns:              s.Owns,
		History:           s.History,
		Rerun:             s.Rerun,
		Given:             s.Given,
		Request:           s.Request,
		Requested:         s.Requested,
	}
}
