package plan

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/slowdigest"
)

// ChangedEnv returns the variables that both plans read with getenv, but with different values.
func (p Plan) ChangedEnv(earlier Plan) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(p.EnvDigests)) {
		was, read := earlier.EnvDigests[name]
		if read && was != p.EnvDigests[name] && !slowdigest.Matches(p.Env[name], was) {
			names = append(names, name)
		}
	}
	return names
}

// withEnvDigests returns an earlier plan with the digests of p for the values that have not changed. A
// digest also depends on the job's name and source.
func (p Plan) withEnvDigests(earlier Plan) Plan {
	changed := p.ChangedEnv(earlier)
	earlier.EnvDigests = maps.Clone(earlier.EnvDigests)
	for name := range earlier.EnvDigests {
		if now, read := p.EnvDigests[name]; read && !slices.Contains(changed, name) {
			earlier.EnvDigests[name] = now
		}
	}
	return earlier
}
