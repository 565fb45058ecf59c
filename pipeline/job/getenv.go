package job

import (
	"fmt"

	"github.com/clinkctl/clinkctl/internal/slowdigest"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// readEnv gives a valid plan the variables that its expressions read with getenv.
func (d *decoding) readEnv(p *plan.Plan) {
	if d.env.Loose || len(d.problems) > 0 {
		return
	}

	texts := []string{p.Where, p.Select}
	for _, rule := range p.Rules {
		texts = append(texts, rule.Where, rule.Select)
	}
	if p.InDuckDB() {
		texts = append(texts, p.Source.Query)
	}

	for _, text := range texts {
		names, _ := sqlparse.EnvNames(text) // the calls have been checked
		for _, name := range names {
			var value string
			if d.env.Getenv != nil {
				value = d.env.Getenv(name)
			}
			if value == "" {
				// The name is not shown: the shell may have put the secret in its place.
				d.problem("getenv", "a variable is unset or empty; set it, and write its name without a $, as in getenv('SALT')")
				return
			}

			p.Env = merged(p.Env, map[string]string{name: value})
			digest := slowdigest.Of(value, fmt.Sprintf("%q %q %q", name, p.Name, p.Origin))
			p.EnvDigests = merged(p.EnvDigests, map[string]string{name: digest})
		}
	}
}
