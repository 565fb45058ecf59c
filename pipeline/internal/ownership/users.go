package ownership

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/access"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// SameButUser reports whether two database sources differ at most in the user. The accounts of a file
// server have different files.
func SameButUser(a, b plan.Source) bool {
	sameRelation := a.Table == b.Table && a.Query == b.Query
	return !a.Traits().Files && sameRelation && access.WithoutUser(a.Path) == access.WithoutUser(b.Path)
}

// AccessOf returns what a run has recorded about its user's access, or nil.
func AccessOf(p plan.Plan) *access.Access {
	if !p.ManyTables() || p.History == nil {
		return p.Source.Access
	}
	// Change capture refuses row-level security, and MySQL has none.
	checked := p.Source.Connector == "postgres" && !p.CapturesChanges()
	found := &access.Access{Schemas: map[string]string{}}
	for _, t := range p.History.Tables {
		found.Schemas[t.Name] = t.Schema
		if checked && t.Missing == "" && t.Unrestricted == "" {
			found.PerUser = true
		}
	}
	return found
}

// rotatedOrigins returns the origins that the job has had under other database users. It returns none
// if any two of those users may have read different rows.
func (j Job) rotatedOrigins(history []Export) map[string]bool {
	origins, schemas, databases := map[string]bool{}, map[string]string{}, map[string]bool{}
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
