package paths

import (
	"cmp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// address is the path of a sink in a form that is the same for all keys and runs.
type address struct {
	To   string `json:"to"`             // with {key}, {date} and {run} unexpanded
	File bool   `json:"file,omitempty"` // the path names a single file, not a directory
}

// addressOf returns a sink's address: its template if it has one, and otherwise its path.
func addressOf(s plan.Sink) address { return address{cmp.Or(s.Template, s.To), s.File} }

// apply returns a copy of s that has this address, with {key} unexpanded.
func (a address) apply(s plan.Sink) plan.Sink {
	s.To = a.To
	s.File = a.File
	s.Template = ""
	if template.UsesKey(a.To) {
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

// isNamed reports whether a path that a user has given refers to this address, either in full or by
// the part before its variables.
func (a address) isNamed(to string) bool { return to == a.To || to == a.root() }

// scheme returns the URL scheme, such as "s3", or "" for a local path.
func (a address) scheme() string {
	if scheme, _, remote := strings.Cut(a.To, "://"); remote {
		return scheme
	}
	return ""
}
