package process

import (
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/shell"
)

// AmendCommand formats a command that changes the job's position. One that deletes rows is a dry run.
func (env *Env) AmendCommand(flag string, values ...string) string {
	var text string
	for _, v := range values {
		text += " " + flag + " " + shell.Quote(v)
	}
	if deletes := strings.HasSuffix(flag, "--redo-file"); !deletes {
		text += " --yes"
	}
	return env.Command("position %s%s", env.Job(), text)
}

// MoveCommand formats the command that moves the position of a member, or of the job if that is "".
func (env *Env) MoveCommand(member, value string) string {
	if member == "" {
		return env.AmendCommand("--move-to", value)
	}
	return env.AmendCommand("--for-table "+shell.Quote(member)+" --move-to", value)
}
