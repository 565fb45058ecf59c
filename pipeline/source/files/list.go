package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/stage"
)

// list is listPaths. If ctx has a glob.Search, it also sets that search's Skipped and Others.
func list(ctx context.Context, store *sourcefiles.Archives, p plan.Plan) (names []string, err error) {
	names, others, err := listPaths(ctx, store, p, true)
	search := glob.From(ctx)
	if search == nil {
		return names, err
	}

	if search.Noticed() {
		search.Skipped = underscoreFiles(ctx, store, p, names)
	}
	for _, name := range others {
		if sourcefiles.IsArchive(name) && hasOtherRows(ctx, store, p, name, names) {
			search.Skipped = append(search.Skipped, name)
		} else {
			search.Others = append(search.Others, name)
		}
	}
	return names, err
}

// hasOtherRows reports whether an archive in a source's directory may have rows that the listed files lack.
// It has none if it holds no file of the format, or if it was extracted there.
func hasOtherRows(ctx context.Context, store *sourcefiles.Archives, p plan.Plan, archive string, listed []string) bool {
	entries, err := store.Entries(ctx, archive)
	if err != nil {
		return true
	}

	return slices.ContainsFunc(entries, func(entry string) bool {
		isData := textinput.FormatOf(format.Extension(p.Source.PlainName(entry))) == p.Source.Format
		return isData && !slices.ContainsFunc(listed, func(name string) bool { return path.Base(name) == path.Base(entry) })
	})
}

// underscoreFiles returns the data files that are missing from listed only because their name or
// directory starts with "_".
func underscoreFiles(ctx context.Context, store *sourcefiles.Archives, p plan.Plan, listed []string) []string {
	ctx = glob.WithSearch(ctx, &glob.Search{Underscores: true})
	all, _, _ := listPaths(ctx, store, p, false) // such a directory may be unreadable
	return unlistedData(all, listed, p)
}

// unlistedData returns the files among all that are not listed, but have an extension of the listed ones or
// of the source's format.
func unlistedData(all, listed []string, p plan.Plan) []string {
	isListed, extensions := map[string]bool{}, map[string]bool{}
	for _, name := range listed {
		isListed[name] = true
		extensions[format.Extension(name)] = true
	}
	return slices.DeleteFunc(all, func(name string) bool {
		extension := format.Extension(name)
		likeListed := extension != "" && extensions[extension]
		isData := likeListed || textinput.FormatOf(extension) == p.Source.Format
		return isListed[name] || !isData
	})
}

// listPaths returns the files of a plan's paths, and the files in its directories and archives that have
// another format. Every path must match, except in an incremental job, where one may have nothing
// new. With refuseTables, it fails for a directory of a table format.
func listPaths(ctx context.Context, store *sourcefiles.Archives, p plan.Plan, refuseTables bool) (names, skipped []string, err error) {
	var unmatched error
	for _, pattern := range p.Source.Paths() {
		found, below, err := expand(ctx, store, pattern)
		if err == nil {
			found, err = withoutMoved(p.Source, pattern, found)
		}
		if err == nil && below != "" && refuseTables {
			err = sourcefiles.RefuseTables(ctx, store, below, found)
		}
		if err == nil && p.Source.Format == textinput.Workbook {
			found, err = withoutLockFiles(pattern, found)
		}
		var others []string
		switch {
		case errors.Is(err, fs.ErrNotExist) && below != "":
			if empty, failed := sourcefiles.IsEmptyExport(ctx, store, below); empty || failed != nil {
				err = failed
			}
		case err != nil:
		case below == "":
			found, others, err = openArchives(ctx, store, p, found)
		default:
			if found, others = dataFiles(found, p.Source); len(found) == 0 {
				err = fmt.Errorf("source %s has no %s files; select files such as %s with a glob: %w", pattern, p.Source.Format, path.Base(others[0]), stage.ErrNoMatch)
			}
		}
		if errors.Is(err, stage.ErrNoMatch) && p.Incremental != nil {
			unmatched = err
		} else if err != nil {
			return nil, nil, err
		}
		names, skipped = append(names, found...), append(skipped, others...)
	}
	if len(names) == 0 {
		return nil, skipped, unmatched
	}
	return names, skipped, nil
}

// withoutMoved removes the files that are archived or set aside.
func withoutMoved(src plan.Source, pattern string, names []string) ([]string, error) {
	names = slices.DeleteFunc(names, src.LeavesOut)
	if len(names) == 0 {
		return nil, stage.NoMatch(pattern)
	}
	return names, nil
}

// withoutLockFiles removes the files that Excel keeps beside the workbooks that are open.
func withoutLockFiles(pattern string, names []string) ([]string, error) {
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(path.Base(name), "~$") })
	if len(names) == 0 {
		return nil, fmt.Errorf("source %s has only Excel's lock files: %w", pattern, stage.ErrNoMatch)
	}
	return names, nil
}

// expand lists a file, a glob or everything under a directory. For a directory, below is the
// pattern of its files.
func expand(ctx context.Context, store stage.Store, pattern string) (names []string, below string, err error) {
	if strings.HasSuffix(pattern, "/") {
		pattern += glob.Recursive
	}
	names, err = store.List(ctx, pattern)
	if path.Base(pattern) == glob.Recursive {
		return names, pattern, err
	}
	directory := errors.Is(err, glob.ErrDirectory)
	if directory || errors.Is(err, fs.ErrNotExist) && !glob.HasWildcard(pattern) { // it may be a key prefix
		below = glob.Below(pattern)
		if all, failed := store.List(ctx, below); failed == nil || directory {
			return all, below, failed
		}
	}
	return names, below, err
}

// openArchives replaces each zip archive with its data files. It does not apply to the files of a
// directory, where an archive is often a copy of files that were already exported.
func openArchives(ctx context.Context, store *sourcefiles.Archives, p plan.Plan, files []string) (names, skipped []string, _ error) {
	if !slices.ContainsFunc(files, sourcefiles.IsArchive) {
		return files, nil, nil
	}
	for _, name := range files {
		entries, err := store.Entries(ctx, name)
		err = store.CheckWithdrawn(ctx, name, files, err)
		stall.From(ctx).Advance()
		if _, invalid := errors.AsType[*format.DataError](err); invalid && p.Incremental != nil {
			entries = []string{name} // it may still be arriving, so it fails only once min_age has passed
		} else if err != nil {
			return nil, nil, err
		}
		data, others := dataFiles(entries, p.Source)
		if len(data) == 0 && len(others) == 1 { // such as export.dat
			data, others = others, nil
		}
		if len(data) == 0 {
			return nil, nil, &format.DataError{File: name, Offset: format.Unplaced, Reason: advice.Textf("the archive has no %s files", p.Source.Format),
				Advice: advice.Plain("check the source format, or leave the archive out")}
		}
		names, skipped = append(names, data...), append(skipped, others...)
	}
	return names, skipped, nil
}

// checkTables fails if the source selects data files inside the directory of a table format.
func (s *fileSource) checkTables(ctx context.Context) error {
	if _, ok := s.layout.(table); !ok || !s.plan.Source.Traits().Files {
		return nil
	}

	names := s.paths()
	for _, pattern := range s.plan.Source.Paths() {
		if err := sourcefiles.RefuseInsideTable(ctx, s.store, pattern, names); err != nil {
			return err
		}
	}
	return nil
}

// dataFiles selects the files with an extension of the format or, if there are none, those without
// an extension, as Hive and Trino write them.
func dataFiles(names []string, src plan.Source) (data, others []string) {
	formatName := src.Format
	formatOf := func(name string) string { return textinput.FormatOf(format.Extension(src.PlainName(name))) }
	if !slices.ContainsFunc(names, func(name string) bool { return formatOf(name) == formatName }) {
		formatName = ""
	}
	for _, name := range names {
		if formatOf(name) == formatName {
			data = append(data, name)
		} else {
			others = append(others, name)
		}
	}
	return data, others
}
