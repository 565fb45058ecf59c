package doctor

import "github.com/clinkctl/clinkctl/pipeline/base/sinks"

// checkAssumptions reports lifecycle rules that cannot be read. That is a failure if it stops a run.
func checkAssumptions(x *Examined, assumed sinks.Assumptions) {
	const name = "lifecycle rules"
	if objection := assumed.Objection(); objection != "" {
		x.Fail(name, "they cannot be read, and "+objection, assumed.Remedy())
		return
	}

	if condition := assumed.Condition(); condition != "" {
		x.Guarantee += " " + condition
		x.Warn(name, "they cannot be read, so the guarantee rests on an assumption", assumed.Remedy())
	}
}
