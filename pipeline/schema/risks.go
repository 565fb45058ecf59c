package schema

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/stage"
)

// Risk is something that a reader of the output will get wrong. The commands plan and doctor always
// report it. A run does so only if it is new, so that a job's later runs stay quiet.
type Risk struct {
	message.Message
	IsNew bool // it did not apply to the job's previous export
}

// Risks are those of one table.
type Risks []Risk

// Messages returns the warning of every risk.
func (risks Risks) Messages() (all []message.Message) {
	for _, risk := range risks {
		all = append(all, risk.Message)
	}
	return all
}

// New returns the warnings that a run reports.
func (risks Risks) New() []message.Message {
	return slices.DeleteFunc(slices.Clone(risks), func(risk Risk) bool { return !risk.IsNew }).Messages()
}

// Checks returns every risk as a check of doctor.
func (risks Risks) Checks() []stage.Check {
	var d stage.Diagnosis
	for _, risk := range risks {
		d.Report("readers", risk.Message)
	}
	return d.Checks
}
