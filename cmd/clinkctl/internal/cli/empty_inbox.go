package cli

import (
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// withEarlierFormat returns the job of a request whose inbox is empty, with the source format of its latest
// run in the state. The format can be part of a generated name, so each one is tried as a job of its own.
//
// It returns nil if the state has no such run. Any format then serves, because there is nothing to read.
func (a *app) withEarlierFormat(s *config.Settings, o request) (found *job.Job) {
	env := a.jobEnv()
	env.Key = o.key
	env.Overwrite = o.job.Plan.Overwrite
	env.Warn = nil // the first decoding has given the warnings

	engine := a.engine(o.session.state)
	runsOf := map[string][]runstore.Entry{}
	var latest runstate.Token
	for _, kind := range env.Kinds {
		env.InboxFormat = kind.Name
		candidate, err := s.Decode(env)
		if err != nil {
			continue
		}

		name := candidate.Plan.Name
		if _, isRead := runsOf[name]; !isRead {
			runsOf[name], _ = engine.Store().RecentRuns(name) // the command itself reports an unusable state
		}
		for _, r := range runsOf[name] {
			if r.Err != nil || r.Run <= latest {
				continue
			}
			if then, err := plan.Decode(r.Begun().Plan); err == nil && then.Source.Format == kind.Name {
				found = candidate
				latest = r.Run
			}
		}
	}
	return found
}
