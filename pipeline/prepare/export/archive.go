package export

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/inbox"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// This file archives the files of single commits. An incremental command goes by its position instead.

// ArchiveFiles moves the source files of a completed run to the archive_to of p.
func (exporter *Exporter) ArchiveFiles(ctx context.Context, p plan.Plan, r *outcome.Result) {
	s := r.State()
	if p.Source.ArchiveTo == "" || r.Code != outcome.Done || r.Outcome != runstate.Done || s == nil || ctx.Err() != nil {
		return
	}

	var files []runstate.SourceFile
	for _, f := range source.InventoryOf(exporter.Catalog.Sources()).Files(s.Begun.Source) {
		if p.Incremental == nil || !sourcefiles.IsEntry(f.Path) { // other entries may still be waiting
			files = append(files, f.SourceFile)
		}
	}

	in, err := inbox.Open(ctx, exporter.Env, p.Of(s.Begun.Export()))
	if err != nil {
		r.Findings = append(r.Findings, inbox.Unmoved(p.Source.Path, len(files), p.Source.ArchiveTo, err))
		return
	}
	defer in.Close()

	archived := in.Archive(ctx, files)
	r.Archived += archived.Moved
	r.Findings = append(r.Findings, archived.Findings...)
	if len(archived.Changed) > 0 && !r.Already && r.Key != "" {
		r.Findings = append(r.Findings, health.Finding{Kind: health.ChangedSource, Keys: []string{r.Key}, Count: 1,
			Cause:  "files have changed since they were exported, so they were not archived (" + outcome.Abbreviate(archived.Changed) + ")",
			Remedy: "Export them again with this key and --overwrite, or with the next key if they are new deliveries"})
	}
}

// archiveKeys archives the files of the request's key, and of the other keys that the command has finished.
func (c *command) archiveKeys(ctx context.Context, r *outcome.Result) {
	if c.req.Key == "" || c.req.Plan.Source.ArchiveTo == "" {
		return
	}

	for i, other := range c.others {
		if other.State() != nil {
			then, _ := plan.Decode(other.State().Begun.Plan) // an unreadable plan has no archive
			then.Source.Reach = c.req.Plan.Source.Reach
			c.ArchiveFiles(ctx, then, &c.others[i])
		}
	}
	c.ArchiveFiles(ctx, c.req.Plan, r)
}

// errArchived ends an attempt whose source had exported files. The next attempt lists it without them.
var errArchived = errors.New("exported files were archived")

// archiveRepeated archives those of a new key's files that equal the latest delivery under their names, as they
// do if a command was killed after its commit. It fails for an exported file that has grown instead.
func (o *opened) archiveRepeated(ctx context.Context, ledger *history.Ledger) error {
	req := o.req
	if req.Plan.Source.ArchiveTo == "" || req.Again > 0 || req.Plan.Overwrite {
		return nil
	}

	latest, err := o.latestDeliveries(ctx, ledger)
	if err != nil || len(latest) == 0 {
		return err
	}

	in, err := inbox.Open(ctx, o.Env, req.Plan)
	if err != nil {
		return outcome.SourceFailure(err)
	}
	defer in.Close()

	var repeated []runstate.SourceFile
	isNew := map[string]bool{} // by stored file
	for _, f := range req.Files() {
		isRepeated, err := o.isRepeated(ctx, in, f, latest[f.Path])
		if err != nil {
			return outcome.SourceFailure(err)
		}
		if isRepeated {
			repeated = append(repeated, f.SourceFile)
		} else {
			isNew[sourcefiles.Stored(f.Path)] = true
		}
	}

	repeated = slices.DeleteFunc(repeated, func(f runstate.SourceFile) bool { return isNew[sourcefiles.Stored(f.Path)] })
	if len(repeated) == 0 {
		return nil
	}

	archived := in.Archive(ctx, repeated)
	if at := slices.IndexFunc(archived.Findings, func(f health.Finding) bool { return f.Kind == health.UnmovedFile }); at >= 0 {
		return outcome.Failf(outcome.Unavailable, nil, "an earlier key has exported %s", archived.Findings[at].String()).Because(cause.ExistingRows)
	}
	o.Log.Info("archived files that an earlier key has exported", "files", archived.Moved)
	return errArchived
}

// latestDeliveries returns the latest exported version of each of the request's files that has one.
func (o *opened) latestDeliveries(ctx context.Context, ledger *history.Ledger) (map[string]source.File, error) {
	isListed := map[string]bool{}
	for _, f := range o.req.Files() {
		isListed[f.Path] = true
	}

	latest, readBy := map[string]source.File{}, map[string]runstate.Token{}
	for s, err := range o.recentCommits(ctx, o.placement, ledger, 0) {
		if err != nil {
			return nil, outcome.DestinationFailure(ledger.Plans[0].To, err)
		}
		b := s.Begun
		if b.Job != o.req.Plan.Name || b.Key == o.req.Key || !s.Final() || s.Undone() || o.req.Compare(b).OtherValue {
			continue
		}

		for _, f := range o.req.Inventory().Files(b.Source) {
			if isListed[f.Path] && b.Run > readBy[f.Path] {
				latest[f.Path] = f
				readBy[f.Path] = b.Run
			}
		}
	}
	return latest, nil
}

// isRepeated reports whether a file has the content of its latest delivery, which may be zero.
func (o *opened) isRepeated(ctx context.Context, in *inbox.Inbox, f, latest source.File) (bool, error) {
	if latest.Path == "" {
		return false, nil
	}
	if f.Bytes == latest.Bytes && f.Ends == latest.Ends {
		return in.Repeats(ctx, f.SourceFile, latest.SourceFile)
	}

	continues, err := in.Continues(ctx, f.SourceFile, latest.SourceFile, min(latest.Bytes, stage.FingerprintBlock), latest.Ends[0])
	if continues {
		err = outcome.Failf(outcome.NeedsIntervention, nil, "%s has grown since an earlier key exported it, so its first rows would be repeated. "+
			"Nothing was written. Export that key again with --overwrite, or remove those rows from the file", f.Path).Because(cause.ChangedFiles)
	}
	return false, err
}
