package position

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

// maxEmptyAge is how long a zero-byte file may wait for its content before it counts as a failed delivery.
const maxEmptyAge = 24 * time.Hour

// reportPassedOver returns findings for the files that look like deliveries, but that no run will
// export, and mentions the other files that a search has skipped. empty has the modification times of the
// zero-byte files, by path.
func (j *Job) reportPassedOver(at history.Position, search *glob.Search, empty map[string]time.Time) (findings []health.Finding) {
	formatName := j.Plan.Source.Format
	skipped := slices.Clone(search.Skipped)
	var unrelated []string
	for _, name := range search.Others {
		plain, _ := pgp.CutExtension(name)
		_, isExported := at.Files[plain]
		if !isExported && !j.isListed(plain) && sourcefiles.Encrypted([]string{name}, nil, formatName) != nil {
			skipped = append(skipped, name)
		} else if !sourcefiles.IsEntry(name) { // a glob cannot select among the entries of an archive
			unrelated = append(unrelated, name)
		}
	}

	j.Warn(sourcefiles.OtherFiles(unrelated, formatName)...)
	if len(skipped) > 0 {
		why, remedy := sourcefiles.WhySkipped(skipped[0])
		findings = append(findings, missingFiles(skipped, why+", so the job skips it", remedy))
	}

	if stale := j.staleEmptyFiles(at, empty); len(stale) > 0 {
		remedy := "Have it sent again, or delete it"
		if j.Plan.Source.DownloadTo == "" {
			remedy += ". To accept it as empty, run `" + j.SkipCommand(stale[:min(len(stale), 100)]...).String() + "`"
		}
		findings = append(findings, missingFiles(stale, "it has had zero bytes for more than a day", remedy))
	}
	return findings
}

// emptyFiles returns the modification times of the listed zero-byte files.
func (j *Job) emptyFiles() map[string]time.Time {
	empty := map[string]time.Time{}
	for _, f := range j.listed {
		if f.Bytes == 0 && !sourcefiles.IsEntry(f.Path) { // an archive's entry is not waiting for content
			empty[f.Path] = f.ModTime
		}
	}
	return empty
}

// staleEmptyFiles returns the sorted paths of the zero-byte files that have waited too long for
// their content, except those that the position has passed. empty has their modification times.
func (j *Job) staleEmptyFiles(at history.Position, empty map[string]time.Time) (stale []string) {
	limit := max(maxEmptyAge, time.Duration(j.Plan.Incremental.MinAge))
	for _, name := range slices.Sorted(maps.Keys(empty)) {
		if _, passed := at.Files[name]; !passed && j.Retry.Now().Sub(empty[name]) > limit {
			stale = append(stale, name)
		}
	}
	return stale
}

// missingFiles returns one finding for files with the same cause.
func missingFiles(names []string, cause, remedy string) health.Finding {
	if len(names) > 1 {
		cause += fmt.Sprintf(", like %s", outcome.Count(int64(len(names)-1), "other file", "other files"))
	}
	return health.Finding{Kind: health.MissingFile, File: names[0], Count: int64(len(names)), Cause: cause, Remedy: remedy}
}
