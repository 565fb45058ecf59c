package plan

import (
	"cmp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
)

// SkipsUnused reports whether the source's reader passes over the columns that no expression uses.
//
// CSV is not among those formats, because only a field that does not parse may reveal a line that is no
// record. A rejected row or a change is judged by all of its columns.
func (p Plan) SkipsUnused() bool {
	namesItsValues := p.Source.Format == "parquet" || p.Source.Format == "ndjson"
	return namesItsValues && p.Select != "" && !p.Rejects() && !p.Changelog()
}

// markUnused sets Unused in the columns to read that neither the filter nor the select list needs.
func (p Plan) markUnused(read *columnar.Schema) {
	if !p.SkipsUnused() {
		return
	}

	x := lineage.Parse(p.Where, p.Select)
	used := setOf(p.Resolved.Deferred)
	for _, c := range p.Columns {
		if x.Needs(c.Name) {
			used[cmp.Or(c.From, c.Name)] = true
		}
	}

	for i, c := range read.Columns {
		read.Columns[i].Unused = !used[c.Name] && !c.Required
	}
}
