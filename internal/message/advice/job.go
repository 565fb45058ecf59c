package advice

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/shell"
)

// Job is the arguments with which a user has given a job, without secrets. Suggested commands repeat
// them. A nil Job, in a process that was not given one, shows as a placeholder.
type Job struct {
	Dir       string     `json:"dir,omitempty"`       // the working directory
	Shorthand string     `json:"shorthand,omitempty"` // the command that runs the job, if that is not run
	Arguments []Argument `json:"arguments"`
}

// Argument is a job file, an address, or a flag with its value.
type Argument struct {
	// Setting is the path of the job key that it sets, or else the name of its flag, if it has either.
	Setting string       `json:"setting,omitempty"`
	Words   []shell.Word `json:"words"`
}

// Without returns the job without some settings, so that a command can give them other values.
func (j *Job) Without(settings ...string) *Job {
	if j == nil {
		return nil
	}

	rest := *j
	rest.Arguments = slices.DeleteFunc(slices.Clone(j.Arguments), func(a Argument) bool {
		return a.Setting != "" && slices.Contains(settings, a.Setting)
	})
	return &rest
}

// Words returns the job's arguments.
func (j *Job) Words() (words shell.Words) {
	if j == nil {
		return shell.Format("JOB.yaml")
	}
	for _, a := range j.Arguments {
		words = append(words, a.Words...)
	}
	return words
}

// Run returns the command that runs the job. The shorthand mirror stands for the flag of that name.
func (j *Job) Run() shell.Words {
	if j == nil || j.Shorthand == "" {
		return shell.Format("clinkctl run %s", j.Words())
	}
	return shell.Format("clinkctl %s %s", j.Shorthand, j.Without(j.Shorthand).Words())
}

// Overwriting returns the settings that an overwrite removes from a job, and the flags that it adds.
// It must commit all at once.
func Overwriting(commitsCheckpoints bool) (without []string, flags shell.Words) {
	if commitsCheckpoints {
		return []string{"commit"}, shell.Format("--overwrite --commit run")
	}
	return nil, shell.Format("--overwrite")
}
