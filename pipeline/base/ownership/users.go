package ownership

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// SameButUser reports whether two database sources differ at most in the user. The accounts of a file
// server have different files.
func SameButUser(a, b plan.Source) bool {
	sameRelation := a.Table == b.Table && plan.RedactedQuery(a) == plan.RedactedQuery(b)
	return !a.Traits().Files && sameRelation && access.WithoutUser(a.Path) == access.WithoutUser(b.Path)
}

// AccessOf returns what a run has recorded about its user's access, or nil.
func AccessOf(p plan.Plan) *access.Access {
	if !p.ManyTables() || p.History == nil {
		return p.Source.Access
	}
	// Change capture refuses row-level security.
	checked := p.Source.Capabilities().RowSecurity && !p.CapturesChanges()
	found := &access.Access{Schemas: map[string]string{}}
	for _, t := range p.History.Tables {
		found.Schemas[t.Name] = t.Schema
		if checked && t.Missing == "" && t.Unrestricted == "" {
			found.PerUser = true
		}
	}
	return found
}

// OriginWithoutUser is equal for the runs of a source under any user, if their commit records suffice to
// recognize a rotation. Otherwise it is the run's origin.
func OriginWithoutUser(b *runstate.Begun, p plan.Plan) string {
	seen, s := AccessOf(p), p.Source
	perKey := b.Key != "" && strings.Contains(access.WithoutUser(s.Path)+s.Table, b.Key)
	hasUser := access.WithoutUser(s.Path) != s.Path
	if !hasUser || seen == nil || seen.PerUser || b.MarkKey() == "" || perKey {
		return b.Origin
	}
	return fmt.Sprintln(access.WithoutUser(s.Path), s.Table, plan.RedactedQuery(s), s.Tables, s.ExcludeTables)
}

// rotatedOrigins returns the origins that the job has had under other database users. It returns none
// if any two of those users may have read different rows.
func (j Job) rotatedOrigins(history []Export) map[string]bool {
	origins := map[string]bool{}
	schemas := map[string]string{}
	databases := map[string]bool{}
	for _, x := range history {
		if x.Name != j.Plan.Name || x.Plan == nil || !SameButUser(x.Plan.Source, j.Plan.Source) {
			continue
		}
		then, seen := x.Plan.Source, AccessOf(*x.Plan)
		if seen == nil || !slices.Equal(then.Tables, j.Plan.Source.Tables) || !slices.Equal(then.ExcludeTables, j.Plan.Source.ExcludeTables) {
			continue
		}
		databases[then.Reached] = true
		if seen.PerUser || len(databases) > 1 || seen.Moved(schemas) != "" {
			return nil
		}
		maps.Copy(schemas, seen.Schemas)
		origins[x.Origin] = true
	}
	return origins
}
