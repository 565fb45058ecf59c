package publish

import "github.com/clinkctl/clinkctl/runstate"

// ExpectedManifests returns ExpectedManifest for all sinks of a run. Asking it about every table takes
// linear time. The function is safe for concurrent use.
func ExpectedManifests(s *runstate.State) func(sink int) *Manifest {
	tables := newTableManifests(s)
	return func(sink int) *Manifest {
		if len(s.Begun.Streams) == 0 || s.Begun.Sinks[sink].Rejects {
			return new(describe(s, sink))
		}
		return new(tables.of(sink))
	}
}
