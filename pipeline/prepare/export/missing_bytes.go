package export

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// checkSourceBytes refuses a source of CSV files that lack even a header, as a shell's redirection leaves
// them when its command fails. An incremental job leaves such files for a later run.
func (o *opened) checkSourceBytes() error {
	p, files := o.req.Plan, o.req.Files()
	hasHeader := p.Source.Format == "csv" && p.Source.Options["header"] != false
	hasBytes := slices.ContainsFunc(files, func(f source.File) bool { return f.Bytes > 0 })
	if len(files) == 0 || hasBytes || !hasHeader || p.ExpectsEmpty() || p.Incremental != nil {
		return nil
	}

	return outcome.Failf(outcome.BadData, nil, "%s has zero bytes, not even a header, so its producer may have failed; if that is normal, add %s",
		files[0].Path, advice.Flags("--on-empty skip")).Because(cause.NoInput)
}
