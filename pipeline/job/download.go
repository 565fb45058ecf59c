package job

import (
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

const downloadTo = "download_to"

// downloadDir reads source.download_to.
func (d *decoding) downloadDir(s *section, src plan.Source) string {
	dir := s.text(downloadTo, "")
	switch {
	case dir == "" || !d.wellFormed(s.at(downloadTo), dir):
	case !sourcefiles.MayWithdraw(src.Path) && !d.env.Loose:
		s.problem(downloadTo, "applies only to an SFTP source; remove it")
	case strings.ContainsAny(dir, "{$") || strings.HasPrefix(dir, "env:"):
		s.problem(downloadTo, "cannot have variables, because every run must find the earlier downloads; use a fixed directory")
	case d.usable(s.at(downloadTo), dir):
		return d.localFolder(s.at(downloadTo), dir)
	}
	return ""
}

// incrementalDownloads adapts the settings of an incremental job to source.download_to.
func incrementalDownloads(top *section, inc *plan.Incremental) {
	setting := advice.Key("source." + downloadTo)
	if top.values["on_changed_file"] == nil { // a name that returns to a mailbox is a new delivery
		inc.OnChanged = plan.ChangedExport
	}

	if inc.OnChanged == plan.ChangedSkip {
		top.problem("on_changed_file", "skip cannot be used with %s, which takes the file from the server; use export or fail", setting)
	}
	if inc.Start != "" && inc.Start != plan.StartBeginning {
		top.problem("start_from", "cannot be used with %s, which exports every file on the server; remove it", setting)
	}
}
