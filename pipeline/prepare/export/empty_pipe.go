package export

import (
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// warnOfEmptyPipe warns if a pipe without records has committed the key, in this command or an earlier
// one. Its producer may have failed, and a retry then exports nothing. A job that sets on_empty has
// made its choice.
func (c *command) warnOfEmptyPipe(r *outcome.Result) {
	p := c.req.Plan
	isKeyedPipe := p.Source.Capabilities().Piped && r.Key != ""
	committedEmpty := r.Outcome == runstate.Done && r.State() != nil && r.Rows+r.Filtered+r.Rejected == 0
	acceptsEmpty := p.AcceptsEmpty || p.OnEmpty == plan.EmptyWrite
	if !isKeyedPipe || !committedEmpty || acceptsEmpty {
		return
	}

	problem := "the pipe had no rows, but the key is now committed, so a retry will export nothing"
	if r.Run != c.req.Run {
		problem = "this key was committed from a pipe without rows, so the input of this command was not exported"
	}

	// A table without replace_where cannot be overwritten, but it has no rows of this key to duplicate.
	redo := "--overwrite"
	if c.req.Again > 0 || !p.OnlyScopedTables() {
		redo = fmt.Sprintf("--again %d", c.req.Again+1)
	}

	r.Warn(message.Warnf("empty_source", "%s. If the producer failed, repeat the command with %s. "+
		"Use --from-command to commit only when the producer succeeds, or --on-empty skip if no rows are normal", problem, redo))
}
