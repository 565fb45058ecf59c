package export

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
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

// checkDirectories refuses to use up a key or a position in a local directory that is not the one to which
// the job has exported. It may be the mount point of a volume that is missing.
func (o *opened) checkDirectories() error {
	p := o.req.Plan
	isUsedUp := o.req.Key != "" || p.Incremental != nil
	if !isUsedUp || p.Overwrite || p.Amendment != nil {
		return nil
	}

	runs, err := o.Store.WorkingSet(p.Name)
	if err != nil {
		return err
	}
	for i, id := range o.root.ids {
		s := o.root.plans[i]
		hasRows := slices.ContainsFunc(o.root.Plan.RowSinks(), func(own plan.Sink) bool { return own.To == s.To }) // unlike one of rejects
		if !hasRows || s.Records != nil || plan.IsShared(s.To) {
			continue
		}

		known := foldersAt(runs, id.To)
		if len(known) > 0 && !slices.Contains(known, stage.FolderOf(id.Identity)) {
			return o.replacedDirectory(id.To)
		}
	}
	return nil
}

// foldersAt returns the IDs that a destination directory has had in the committed runs.
func foldersAt(runs []runstore.Entry, to string) (folders []string) {
	for _, r := range runs {
		if !r.Committed() {
			continue
		}
		for _, id := range r.Begun().OwnSinks() {
			if id.To == to {
				folders = append(folders, stage.FolderOf(id.Identity))
			}
		}
	}
	return folders
}

func (o *opened) replacedDirectory(to string) error {
	startOver := overwriteCommand(o.req)
	if o.req.Plan.Incremental != nil {
		startOver = o.req.MoveCommand("", plan.StartBeginning)
	}

	return outcome.Failf(outcome.NeedsIntervention, nil, "%s is not the directory to which this job has exported, so nothing was written. "+
		"If its volume is not mounted, mount it. If it was deleted or replaced on purpose, run `%s`", to, startOver).Because(cause.ReplacedFolder)
}
