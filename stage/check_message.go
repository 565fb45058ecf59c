package stage

import (
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// carrier holds the message of a Check, for the command line.
type carrier = advice.Carrier //lint:ignore U1000 it is only embedded

// Report is Warn or, for a message.Failure, Fail. It is for clinkctl's own connectors, whose messages
// name settings that the command line spells.
func (d *Diagnosis) Report(name string, m message.Message) {
	c := Check{Name: name, Detail: m.Text.String(), Fix: m.Fix.String(), Warning: m.Level != message.Failure}
	message.Attach(&c, m)
	d.Checks = append(d.Checks, c)
}
