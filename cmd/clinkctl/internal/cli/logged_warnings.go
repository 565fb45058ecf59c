package cli

import (
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message"
)

// maxLoggedWarnings bounds the warnings that a command keeps for its JSON report. The log has all of them.
const maxLoggedWarnings = 100

// loggedWarnings are the distinct warnings that a command's runs have logged. They may quote rows, so
// they must not reach an alert.
type loggedWarnings struct {
	mu   sync.Mutex
	list []message.Message
}

// add keeps a message, if it is a new warning.
func (l *loggedWarnings) add(m message.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if m.Level == message.Warning && len(l.list) < maxLoggedWarnings && !slices.ContainsFunc(l.list, m.Repeats) {
		l.list = append(l.list, m)
	}
}

// all returns a copy of the warnings. l may be nil.
func (l *loggedWarnings) all() []message.Message {
	if l == nil {
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.list)
}

// printReport prints the JSON report of a command that executes runs, with the warnings that they have logged.
func (c *console) printReport(r report) error {
	r.Messages = append(c.logged.all(), r.Messages...)
	return c.printJSON(r)
}
