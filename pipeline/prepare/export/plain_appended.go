package export

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Exports that were appended to each other may hold rows that the source no longer has, and --overwrite
// does not say which of them it redoes. So it deletes them only if --owns names them.

// appendedExports returns the IDs of the exports that an overwrite would replace, oldest first, if a
// destination has several. Otherwise it returns nil.
func (req plain) appendedExports(found []history.Contents, known []*runstate.State) []string {
	var all []*publish.Manifest
	hasSeveral := false
	since := lastWholeTables(known)

	for _, c := range found {
		replaced := slices.DeleteFunc(slices.Clone(c.Exports), func(m *publish.Manifest) bool {
			if c.Sink.Records != nil { // a table keeps the manifests of rows that were replaced
				return m.ExportID() < since
			}
			return !m.IsPlain() || !req.isRedoOf(describeExport(c, m))
		})
		hasSeveral = hasSeveral || len(exportIDs(replaced)) > 1
		all = append(all, replaced...)
	}

	if !hasSeveral {
		return nil
	}
	return exportIDs(all)
}

// lastWholeTables returns the latest export after which its tables had no other rows, because it replaced
// them or found them empty. It returns "" if no known commit has done so.
func lastWholeTables(known []*runstate.State) runstate.Token {
	for _, s := range slices.Backward(known) {
		then, _ := plan.Decode(s.Begun.Plan) // an unreadable plan has replaced nothing
		if history.UsesPlainKey(s.Begun) && then.FailExisting || anyTableSink(then, plan.Sink.ReplacesAll) {
			return s.Begun.Export()
		}
	}
	return ""
}

// refuseAppended returns the failure of an overwrite that does not name the appended exports in found.
func (req plain) refuseAppended(found []history.Contents, known []*runstate.State) error {
	appended := req.appendedExports(found, known)
	first := slices.IndexFunc(found, func(c history.Contents) bool {
		return req.appendedExports([]history.Contents{c}, known) != nil
	})

	offers := req.offerOverwrite(found, known)
	if _, toTables := req.Plan.Records(); !toTables {
		command := req.OverwriteCommand(req.Plan, nil, shell.Format("--owns %s", appended[len(appended)-1]))
		offers = fmt.Sprintf("\n  to replace only the latest, which deletes its files: `%s`%s", command, offers)
	}

	return outcome.Failf(outcome.Usage, nil, "%s has several appended exports (runs %s), and --overwrite deletes those only if you name them. "+
		"Nothing was changed. Choose what to do:%s", found[first].Sink.To, outcome.Abbreviate(appended), offers).
		Because(cause.ExistingRows)
}
