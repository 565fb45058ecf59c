package job

import "github.com/clinkctl/clinkctl/pipeline/plan"

// keepSpelling reads source.keep_spelling.
func (d *decoding) keepSpelling(s *section, p *plan.Plan) {
	p.Source.KeepSpelling = s.truth("keep_spelling")
}

// limitSpelling drops keep_spelling from a job to which it does not apply, so that the setting does not
// change that job's digest. The sinks must have been decoded.
func limitSpelling(p *plan.Plan) {
	p.Source.KeepSpelling = p.Source.KeepSpelling && p.IsTextToText()
}
