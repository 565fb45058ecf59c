package message

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/shell"
)

// Command is the arguments of a suggested command, starting with the program's name.
type Command []string

// ParseCommand returns the arguments of a command line, as results and the state have it.
func ParseCommand(line string) Command { return shell.Split(line) }

// Runs reports whether the command is the given one of clinkctl, such as "resume".
func (c Command) Runs(name string) bool { return len(c) > 1 && c[0] == "clinkctl" && c[1] == name }

// Has reports whether the command has a flag, such as "--overwrite", as an argument of its own.
func (c Command) Has(flag string) bool { return slices.Contains(c, flag) }

// Value returns the argument that follows a flag, such as "--key", or "" if there is none.
func (c Command) Value(flag string) string {
	if at := slices.Index(c, flag); at >= 0 && at+1 < len(c) {
		return c[at+1]
	}
	return ""
}
