package history

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Relevance is how much an earlier export says about a job's next one.
type Relevance int

// The degrees of relevance, from the lowest.
const (
	Unrelated  Relevance = iota // another job's export, in the same directory or partitioned table
	Unnamed                     // both job names were generated, so it may be the same job with another file
	SameSource                  // a related export under another name
	Own                         // an export with the job's name, as in its state, or one that the job claims
)

// Previous is an earlier export with files.
type Previous struct {
	Manifest  *publish.Manifest
	At        stage.Place // the directory of its files, if that is known
	Relevance Relevance
}

// PreviousOf describes the export whose manifest is m and whose files are at a place, and rates its
// relevance to the job of p.
func PreviousOf(p plan.Plan, m *publish.Manifest, at stage.Place) *Previous {
	x := &Previous{Manifest: m, At: at}
	verdict := ownership.Job{Plan: &p}.Classify(Describe(m))
	switch {
	case verdict.Relation == ownership.Own || m.Job == p.Name:
		x.Relevance = Own
	case verdict.Relation == ownership.Related:
		x.Relevance = SameSource
	case isUnnamed(p.Identity) && isUnnamed(m.Identity):
		x.Relevance = Unnamed
	}
	return x
}

func isUnnamed(job *runstate.JobIdentity) bool { return job != nil && job.GeneratedName }

// Previous returns the export that a new run of p follows at one of its directories, or nil. Of the
// exports with files in the sink's format, it chooses the latest among the most relevant. After an error
// it returns the best export found so far.
func (scanner *Scanner) Previous(ctx context.Context, p plan.Plan, s plan.Sink) (best *Previous, _ error) {
	// Readers treat name=value directories as partitions of one table, so other jobs' exports matter
	// there. Directories with other names may each hold a separate table.
	oneTable := strings.Contains(strings.TrimPrefix(s.Template, s.Root().To), "=")

	for found, err := range scanner.withSiblings(ctx, s, readAll("", scanner.storedManifests(ctx, s, nil))) {
		if errors.Is(err, ErrDamaged) {
			continue
		}
		if err != nil {
			return best, err
		}
		if !HasFilesFor(found.Manifest, s) {
			continue
		}

		// Another job's export matters only if its files will be mixed with the new files.
		x := PreviousOf(p, found.Manifest, found.At)
		sharesDirectory := !s.File && !s.Named() && found.Artifacts[0].As == "" && s.ManifestTo == nil
		isMixed := sharesDirectory && (oneTable || found.At.To == s.Place().To)
		isBetter := best == nil || x.Relevance > best.Relevance
		if isBetter && (isMixed || x.Relevance >= SameSource) {
			best = x
		}
		if x.Relevance == Own {
			break
		}
	}
	return best, nil
}

// OwnRuns removes the runs of other jobs whose files have the same name as that of p. They have neither
// its source nor any of its destinations.
func OwnRuns(p plan.Plan, runs []runstore.Entry) []runstore.Entry {
	return slices.DeleteFunc(runs, func(r runstore.Entry) bool {
		b := r.Begun()
		hasOtherSource := b != nil && b.Origin != "" && b.Origin != p.Origin
		return p.NamedByFile && hasOtherSource && !p.MayHaveRun(b)
	})
}

// HasFilesFor reports whether a manifest lists files of rows in a sink's format.
func HasFilesFor(m *publish.Manifest, s plan.Sink) bool {
	formatOf := func(name string) string { return format.Extension(strings.TrimSuffix(name, pgp.Extension)) }
	return !m.Rejects && len(m.Artifacts) > 0 && formatOf(m.Artifacts[0].Name) == formatOf("."+s.Ext)
}
