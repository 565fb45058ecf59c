package paths

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// address is the path of a sink for all keys and runs.
type address struct {
	To   string `json:"to"` // with {key}, {date} and {run} unexpanded
	File bool   `json:"file,omitempty"`
}

func addressOf(s plan.Sink) address { return address{cmp.Or(s.Template, s.To), s.File} }

// apply returns a sink with this address, in which {key} is unexpanded.
func (a address) apply(s plan.Sink) plan.Sink {
	s.To = a.To
	s.File = a.File
	s.Template = ""
	if strings.Contains(a.To, "{"+plan.VarKey+"}") {
		s.Template = a.To
	}
	return s
}

// root returns the part of the address before any variable.
func (a address) root() string {
	if !strings.Contains(a.To, "{") {
		return a.To
	}
	return a.apply(plan.Sink{}).Root().To
}

// isNamed reports whether a user means this address by a path.
func (a address) isNamed(to string) bool { return to == a.To || to == a.root() }

// scheme returns "" for a local path.
func (a address) scheme() string {
	if scheme, _, remote := strings.Cut(a.To, "://"); remote {
		return scheme
	}
	return ""
}

var date = regexp.MustCompile(`20\d\d[-/_]?[01]\d([-/_]?[0-3]\d([-/_T]?[0-2]\d)?)?`)

// sameButDates reports whether two addresses are one into which a script fills the date.
func (a address) sameButDates(b address) bool {
	return date.ReplaceAllString(a.To, "") == date.ReplaceAllString(b.To, "")
}
