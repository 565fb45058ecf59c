package job

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// checkStateAtSink rejects `state: sink` unless the first sink's root follows from the job file alone,
// since status and resume have no key or variables.
func (d *decoding) checkStateAtSink(s plan.Sink) {
	written := d.written[s.To]
	if s.Records != nil || !scheme.MatchString(written) { // not templated, or it cannot hold state at all
		return
	}

	segments := strings.Split(written, "/")
	const bucket = 3 // segments of scheme://bucket
	root := min(max(bucket, strings.Count(s.Root().To, "/")+1), len(segments))
	names := plan.VariablesOf(strings.Join(segments[:root], "/"))
	if i := slices.IndexFunc(names, func(name string) bool { return name != plan.VarJob }); i >= 0 {
		d.problem("state", "sink needs one directory for all runs, but in %s that depends on {%s}; set state to a fixed URL", written, names[i])
	}
}
