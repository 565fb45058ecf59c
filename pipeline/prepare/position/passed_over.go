package position

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

// maxEmptyAge is how long a zero-byte file may wait for its content before it counts as a failed delivery.
const maxEmptyAge = 24 * time.Hour

// reportPassedOver returns findings for the files that look like deliveries, but that no run will
// export, and warns about other skipped files. others has the files whose extension does not match
// the source's format. empty has the modification times of the zero-byte files, by path.
func (j *Job) reportPassedOver(at history.Position, others []string, empty map[string]time.Time) (findings []health.Finding) {
	var encrypted, unrelated []string
	for _, name := range others {
		if j.isEncryptedDelivery(at, name) {
			encrypted = append(encrypted, name)
		} else if !sourcefiles.IsEntry(name) { // a glob cannot select among the entries of an archive
			unrelated = append(unrelated, name)
		}
	}

	if len(unrelated) > 0 {
		message.Warnf("skipped_files", "skipped files without a %s extension (%d, such as %s); select the source's files with a glob",
			j.Plan.Source.Format, len(unrelated), unrelated[0]).
			Log(j.Log)
	}
	if len(encrypted) > 0 {
		findings = append(findings, missingFiles(encrypted, "it is encrypted, so the job skips it",
			"To read such files, set source.pgp and select them with a glob. To ignore them, move them away, or select only the others"))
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

// isEncryptedDelivery reports whether a skipped file is an OpenPGP message that may have rows for the job.
func (j *Job) isEncryptedDelivery(at history.Position, name string) bool {
	plain, isMessage := pgp.CutExtension(name)
	extension := format.Extension(plain)
	mayHaveRows := extension == "" || textinput.FormatOf(extension) == j.Plan.Source.Format

	// Next to b.csv, a file b.csv.pgp is its signature, or the original from which it was decrypted.
	_, isExported := at.Files[plain]
	return isMessage && mayHaveRows && !isExported && !j.isListed(plain)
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
