package process

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/slowdigest"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// WithEnv returns a stored plan with the values that it reads with getenv. It fails with stage.ErrRefused
// unless this process has the texts and values that the plan was made with, and may read its OpenPGP keys.
func (env *Env) WithEnv(p plan.Plan) (plan.Plan, error) {
	if p.IsRedacted() {
		return p, stage.Refuse(cause.Unequipped(plan.ErrRedacted))
	}
	if env.AllowKeys != nil {
		if err := env.AllowKeys(p.KeyReferences()); err != nil {
			return p, stage.Refuse(err)
		}
	}
	values := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(p.EnvDigests)) {
		if env.AllowEnv != nil {
			if err := env.AllowEnv(name); err != nil {
				return p, stage.Refuse(err)
			}
		}
		if env.Getenv != nil {
			values[name] = env.Getenv(name)
		}
		problem := "is unset or empty"
		if values[name] != "" {
			if slowdigest.Matches(values[name], p.EnvDigests[name]) {
				continue
			}
			problem = "has another value"
		}
		err := fmt.Errorf("the job calls getenv('%s'), but that variable %s on %s; set it to the value that the export began with", name, problem, env.Process.Host)
		return p, stage.Refuse(cause.Unequipped(err))
	}
	p.Env = values
	return p, nil
}
