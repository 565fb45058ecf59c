package plan

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/runstate"
)

// SharedSinks counts the plan's row sinks that are among the destinations of a run with a key. Unset
// variables match any text, and a sink whose URL is in an unset environment variable matches any URL.
func (p Plan) SharedSinks(key string, to []string) (shared int) {
	for _, s := range p.RowSinks() {
		pattern := access.WithoutUser(template.ExpandKey(cmp.Or(s.Template, s.To, "{scheme}://{address}"), key))
		matches := func(address string) bool {
			_, ok := template.Match(pattern, access.WithoutUser(address), ".+")
			return ok
		}
		if slices.ContainsFunc(to, matches) {
			shared++
		}
	}
	return shared
}

// MayHaveRun reports whether a run shares a destination with the plan. b is nil if it is unreadable.
func (p Plan) MayHaveRun(b *runstate.Begun) bool {
	return b == nil || slices.ContainsFunc(b.OwnSinks(), func(s runstate.SinkID) bool { return p.SharedSinks(b.Key, []string{s.To}) > 0 })
}
