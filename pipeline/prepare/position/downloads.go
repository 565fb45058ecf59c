package position

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// downloader is a file inventory that downloads a server's files to the download_to directory. The
// downloaded files are called copies. files.Sources documents the methods.
type downloader interface {
	LockCopies(context.Context, plan.Plan) (io.Closer, error)
	Fetch(context.Context, plan.Plan) (waiting bool, leftovers []health.Finding, err error)
	Supersede(context.Context, plan.Plan) (kept []string, err error)
	Release(context.Context, plan.Plan, func(runstate.SourceFile) (digest string, ok bool)) (warnings []message.Message, err error)
}

// downloads is the Tracker for files that are downloaded first, and then exported from the copies.
// A commit is followed by another call of Advance, so that copies are deleted only on the evidence
// of a position that was read back from the destinations.
type downloads struct {
	files
	lock      io.Closer        // keeps other commands away from the copies; nil until it is taken
	commits   int              // how many runs this command has committed
	waiting   bool             // a file waits on the server, because an earlier copy has its name
	recorded  bool             // the current run adds files to the position
	leftovers []health.Finding // findings about the files that no run can export
}

// Advance releases the copies that the position has passed, downloads new files, and opens the
// copies that are still to be exported.
func (t *downloads) Advance(ctx context.Context, j *Job, from Start) (Step, error) {
	step := j.Stay(from)
	copies, ok := j.Inventory().(downloader)
	if !ok {
		return step, errors.ErrUnsupported
	}

	if err := t.release(ctx, j, copies, from); err != nil {
		return step, outcome.SourceFailure(err)
	}

	// Download before the first commit, and again after it if a file was waiting for the name of a
	// copy. Catching up only once ensures that the command ends.
	t.recorded = false
	catchingUp := t.commits == 1 && t.waiting
	if t.commits == 0 || catchingUp {
		if err := t.download(ctx, j, copies, from.At); err != nil {
			return step, outcome.SourceFailure(err)
		}
	} else if len(from.At.Partial) == 0 {
		// This call only had to release copies.
		j.noteLostFiles(&step, from)
		return step, nil
	}

	// The set of copies has changed, so they must be listed again.
	j.listing = listing{}
	step, err := t.files.Advance(ctx, j, from)
	t.recorded = len(step.Added) > 0

	// A file that was delivered twice has no new rows, but only a commit releases its copy.
	step.Changed = step.Changed || t.recorded
	return step, err
}

// release removes the copies that the position has passed. It first takes the lock of the copies,
// which it keeps until Close, so that no copy disappears while another command reads it.
func (t *downloads) release(ctx context.Context, j *Job, copies downloader, from Start) error {
	if j.Ledger.ReadOnly {
		return nil
	}

	if t.lock == nil {
		limited, cancel := context.WithTimeout(ctx, j.Wait)
		defer cancel()
		lock, err := copies.LockCopies(limited, j.Plan)
		if errors.Is(err, context.DeadlineExceeded) {
			return outcome.Failf(outcome.Locked, nil, "another process is exporting the files in %s; retry later, or use --wait",
				j.Plan.Source.DownloadTo).Because(cause.JobLocked)
		}
		if err != nil {
			return err
		}
		t.lock = lock
	}

	// Release deletes a copy only if a digest proves that it was exported, and otherwise moves it
	// aside. If the last commit has lost staged data, the digests prove nothing.
	warnings, err := copies.Release(ctx, j.Expanded(), func(f runstate.SourceFile) (string, bool) {
		record := from.At.Files[f.Path]
		if from.Partial {
			record.Digest = ""
		}
		return digestOf(record), sameMetadata(f, record) && !from.At.IsPartial(f.Path)
	})
	j.Warn(warnings...)
	return err
}

// download fetches the server's new files, and notes the files that must wait or cannot be
// exported.
func (t *downloads) download(ctx context.Context, j *Job, copies downloader, at history.Position) error {
	if !j.Ledger.ReadOnly { // release has taken the lock
		if err := supersedeCopies(ctx, &j.Request, copies); err != nil {
			return err
		}
	}

	var search glob.Search
	waiting, leftovers, err := copies.Fetch(glob.WithSearch(ctx, &search), j.Expanded())
	t.waiting = waiting
	t.leftovers = append(leftovers, j.reportPassedOver(at, &search, search.Empty)...)
	return err
}

// Committed asks for another call of Advance if the run has added files to the position, so that
// their copies are released.
func (t *downloads) Committed(_ context.Context, req *request.Request, r *outcome.Result) bool {
	if r.Code != outcome.Done || r.Outcome != runstate.Done {
		return false
	}
	t.commits++
	return t.recorded && !req.Stopped()
}

// Close reports the downloads that cannot be exported, and releases the lock.
func (t *downloads) Close(_ context.Context, _ *request.Request, r *outcome.Result) {
	r.Findings = append(r.Findings, t.leftovers...)
	if t.lock != nil {
		_ = t.lock.Close() // the lock has no content to lose
	}
}

// Advise tells the user where to find a downloaded file with bad data, and how to get past it.
func (t *downloads) Advise(req *request.Request, err error) error {
	if outcome.CodeOf(err) == outcome.BadData {
		err = advice.Errorf("%w\nThe downloaded files are below %s/pending", err, req.Plan.Source.DownloadTo)
	}
	return t.files.Advise(req, err)
}
