package load

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/loaders"
)

// A warehouse keeps its rows when a destination is deleted or changed, or a job is renamed. A loader that
// simply started over would then add a second copy of them, so this file stops it first.

// The state knows a loader under its directory and, if it has one, under its job.
func directoryPrefix(dir string) string { return loaders.Digest("directory", dir) + "." }
func jobPrefix(job string) string       { return loaders.Digest("job", job) + "." }

// stateNames returns the names under which the state knows this loader. Each value of a job's variables may
// have a directory of its own.
func (s *session) stateNames() []string {
	names := []string{directoryPrefix(s.home.To) + s.Loader + ".seen"}
	if s.job != nil {
		names = append(names, jobPrefix(s.job.Name)+s.Loader+"."+loaders.Digest(fmt.Sprint(s.selection.Variables)))
	}
	return names
}

// hasKnownLoader reports whether the state knows a loader of the outbox's job, its directory or one above that.
func (o *outbox) hasKnownLoader() bool {
	prefixes := []string{jobPrefix(o.job.Name), directoryPrefix(o.home.To)}
	for _, dir := range history.Parents(o.home.To) {
		prefixes = append(prefixes, directoryPrefix(dir))
	}
	return o.Store.HasLoader(prefixes...)
}

// remember notes the loader in the state. A failure only disables checkProgress, so it is logged.
func (s *session) remember() {
	for _, name := range s.stateNames() {
		if err := s.Store.NoteLoader(name); err != nil {
			s.Log.Debug("cannot note the loader in the state", "error", err)
		}
	}
}

// checkProgress fails if the loader has no progress, although the state shows that it has run. It warns if
// --start-from cannot take effect.
func (s *session) checkProgress() error {
	if !s.loader.IsNew() {
		if s.StartFrom == Beginning || s.StartFrom == Now && s.Command == nil {
			message.Warnf("no_effect", "--start-from has no effect, because the loader has already started. "+
				"To load everything again, empty the warehouse and use a new name with --loader; to leave out an export, use --skip").Log(s.Log)
		}
		return nil
	}

	if s.StartFrom != "" || !s.Store.HasLoader(s.stateNames()...) {
		return nil
	}
	return outcome.Failf(outcome.NeedsIntervention, nil, "loader %s has run before, but %s has no record of it, so the warehouse could get its rows twice. "+
		"If the destination was changed by mistake, or is not mounted, correct that. Otherwise repeat the command once with one of these:\n"+
		"  --start-from beginning  after you have emptied the warehouse: loads every export\n"+
		"  --start-from now        if the warehouse has all rows of these exports: loads only later ones, and cannot correct those rows",
		s.Loader, s.home.To).Because(cause.LostProgress)
}

// followRename fails if the loader has been loading the same source and directory under a job name that the
// job does not own. If it does own that name, the table keeps it.
func (s *session) followRename(ctx context.Context) error {
	hasOwnName := s.job != nil && s.job.Identity != nil && !s.job.Identity.GeneratedName
	if !hasOwnName {
		return nil
	}
	selections, err := s.loader.Selections(ctx)
	if err != nil {
		return err
	}

	// Each rename adds a name to those that the job owns, so the first selection has the fewest.
	fewest := len(s.selection.Jobs)
	for _, id := range slices.Sorted(maps.Keys(selections)) {
		earlier := selections[id]
		if len(earlier.Jobs) == 0 || earlier.Path != s.selection.Path || earlier.File != s.selection.File {
			continue
		}

		name := earlier.Jobs[0]
		isOwned := slices.Contains(s.selection.Jobs, name)
		if isOwned && len(earlier.Jobs) < fewest {
			fewest = len(earlier.Jobs)
			s.table = name
		}
		if !isOwned && earlier.Origin == s.job.Origin && !s.loader.IsRegistered(s.selection) {
			return outcome.Failf(outcome.Usage, nil, "loader %s loads this source and directory as job %s. If you have renamed that job, add `owns: [%[2]s]` to it, "+
				"so that its earlier exports are loaded and its table keeps its name. If this is another job, give its loader another name",
				s.Loader, name).Because(cause.OtherSettings)
		}
	}
	return nil
}
