package rehearse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// objectURL matches the scheme and bucket of a directory in an object store.
var objectURL = regexp.MustCompile(`^(s3|gs|az)://[^/]+`)

// Buckets tests many directories with one rehearsal for each bucket and set of options. The zero value
// is ready, and safe for concurrent use.
type Buckets struct {
	rehearsals batch.Memo[string, stage.Diagnosis]

	// directories lets one rehearsal run at a time outside object stores. Each creates its missing parent
	// directories and removes them afterwards, when another one might need them.
	directories batch.Mutex
}

// Files returns the result of the function Files. If another directory of the bucket has passed, it
// tests only what can differ by prefix: the permissions and the expiry rules.
func (b *Buckets) Files(ctx context.Context, backend stage.Backend, at stage.Place, random io.Reader) stage.Diagnosis {
	inFull := func() (d stage.Diagnosis) {
		Files(ctx, &d, backend, at, random)
		return d
	}

	bucket := objectURL.FindString(at.To)
	if bucket == "" {
		defer b.directories.Lock(ctx)()
		return inFull()
	}
	if at.Set {
		return inFull()
	}

	key := fmt.Sprint(bucket, at.Reach, at.Shape, at.DataOnly, at.Named, at.File != "")
	isFirst := false
	d := b.rehearsals.Get(ctx, key, func() stage.Diagnosis {
		isFirst = true
		return inFull()
	})

	d.Checks = slices.Clone(d.Checks)
	if isFirst {
		return d
	}

	// Only a full rehearsal says which step fails, and whether it does in this directory.
	if slices.ContainsFunc(d.Checks, isIncomplete) {
		return inFull()
	}
	limits, err := tryPrefix(ctx, backend, at, random)
	if err != nil {
		return inFull()
	}
	d.Limits = limits
	return d
}

// isIncomplete reports whether a check has failed, or has kept the rehearsal from publishing.
func isIncomplete(c stage.Check) bool {
	return !c.Fix.IsZero() && (!c.Warning || c.Name == "delete")
}

// tryPrefix reads, writes and deletes in a directory, and returns its limits.
func tryPrefix(ctx context.Context, backend stage.Backend, at stage.Place, random io.Reader) (stage.Limits, error) {
	run, err := runstate.NewToken(time.Now(), random)
	if err != nil {
		return stage.Limits{}, err
	}

	at.Passive = true
	sink, err := features.Open(ctx, backend, at, false)
	if err != nil {
		return stage.Limits{}, err
	}
	defer sink.Close()
	if sink.Directory == nil || sink.Limited == nil {
		return stage.Limits{}, errors.ErrUnsupported
	}

	// Write nothing that cannot be deleted.
	name := stage.DoctorScratch(run)
	if err := sink.Directory.RemoveHidden(ctx, name); err != nil {
		return stage.Limits{}, err
	}
	written := sink.PutNote(ctx, name, []byte(run))

	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTime)
	defer cancel()
	if err := errors.Join(written, sink.Directory.RemoveHidden(cleanup, name)); err != nil {
		return stage.Limits{}, err
	}
	return sink.Limited.Limits(ctx)
}
