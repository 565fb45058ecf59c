package process

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// WithKeys checks the OpenPGP keys of a plan for a new run, and sets its KeySets. It returns a warning for
// each key that expires soon.
func (env *Env) WithKeys(p plan.Plan) (_ plan.Plan, warnings []message.Message, _ error) {
	p.KeySets = nil
	check := func(where string, settings *pgp.Settings) ([]pgp.Key, error) {
		if settings == nil {
			return nil, nil
		}
		keys, err := settings.Check(env.Retry.Now())
		if err != nil {
			return nil, outcome.Fail(outcome.Usage, nil, stage.Refuse(fmt.Errorf("%s: %w", where, err))).
				Because(cause.OpenPGPKey)
		}
		for _, k := range keys {
			detail, soon := k.Expiry()
			warning := message.Warnf("openpgp_key", "%s", detail).WithFix("%s", k.Renewal)
			if soon && !slices.ContainsFunc(warnings, warning.Repeats) {
				warnings = append(warnings, warning)
			}
		}
		return keys, nil
	}
	if _, err := check("source", p.Source.PGP); err != nil {
		return p, nil, err
	}
	for _, s := range p.Sinks {
		keys, err := check("destination "+s.To, s.PGP)
		if err != nil {
			p.KeySets = nil
			return p, nil, err
		}
		if keys != nil {
			p.KeySets = append(p.KeySets, pgp.SetID(keys))
		}
	}
	slices.Sort(p.KeySets) // the order of the sinks does not matter
	return p, warnings, nil
}
