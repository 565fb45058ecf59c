package job

import "github.com/clinkctl/clinkctl/pipeline/plan"

// keepSpelling reads source.keep_spelling.
func (d *decoding) keepSpelling(s *section, p *plan.Plan) {
	p.Source.KeepSpelling = s.truth("keep_spelling")
}
