package job

import (
	"maps"
	"regexp"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

var numberedColumn = regexp.MustCompile(`^column\d+$`)

// nameFields gives the fields of a CSV file or sheet without a header the names of the selected
// columns, in order, so that their types can be inferred. Fully declared ones match by position.
func nameFields(p *plan.Plan) {
	if header, err := decode.Bool(p.Source.Options["header"]); err != nil || header {
		return
	}

	var names []any
	for _, c := range p.Selected {
		if numberedColumn.MatchString(c.Name) || c.From != "" {
			return
		}
		if c.Value == "" {
			names = append(names, c.Name)
		}
	}

	if len(names) > 0 {
		p.Source.Options = maps.Clone(p.Source.Options)
		p.Source.Options["header"] = names
	}
}
