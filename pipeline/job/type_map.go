package job

import "github.com/clinkctl/clinkctl/pipeline/plan"

// typeMap reads source.type_map.
func (d *decoding) typeMap(s *section, p *plan.Plan) {
	s.section("type_map")
}
