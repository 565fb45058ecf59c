package job

import "github.com/clinkctl/clinkctl/pipeline/plan"

// columnNameStyle reads source.column_names.
func (d *decoding) columnNameStyle(s *section, p *plan.Plan) {
	if style := s.choice("column_names", "keep", "snake_case"); style != "keep" {
		p.Source.ColumnNames = style
	}
}
