package job

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// listTimeout bounds the listing that finds the format of a directory.
const listTimeout = 5 * time.Minute

// sourcePaths reads source.path, which is one path or a list. It returns at least one element.
func (d *decoding) sourcePaths(s *section) []string {
	list, ok := s.value("path", setting.Text, setting.Texts).([]any)
	if !ok {
		return []string{location.Local(s.text("path", ""))}
	}

	paths, err := decode.Strings(list)
	if err != nil || len(paths) == 0 || slices.Contains(paths, "") {
		s.problem("path", "must be a path or a list of paths")
		return []string{""}
	}

	paths = slices.Clone(paths)
	for i, at := range paths {
		paths[i] = location.Local(at)
	}

	cannotCombine := func(at string) bool {
		isPipe := at == "-" || descriptor.MatchString(at)
		return isPipe || d.env.IsDatabase(at) || d.misspelledURL(at) || storeOf(at) != storeOf(paths[0])
	}
	if len(paths) > 1 && slices.ContainsFunc(paths, cannotCombine) {
		s.problem("path", "several paths must all be local files, or files in one bucket or cluster; export the others separately")
		return []string{""}
	}
	return paths
}

// storeOf returns the scheme and host of a URL, or "" for a local path.
func storeOf(at string) string {
	if prefix := scheme.FindString(at); prefix != "" {
		host, _, _ := strings.Cut(at[len(prefix):], "/")
		return prefix + host
	}
	return ""
}

// files resolves the paths of a file source.
func (d *decoding) files(s *section, p *plan.Plan, paths []string) {
	var origins []string
	for i, written := range paths {
		at := d.fill(s.at("path"), written, true)
		// Sources are only read, so a file or glob with an odd name needs no leading ./ unless it
		// resembles a URL.
		resemblesURL := strings.Contains(at, ":/")
		if at == "" || resemblesURL && !d.wellFormed(s.at("path"), at) {
			return
		}
		d.warnUnexpanded(s.at("path"), written, template.InValue)

		pattern := d.pattern(s.at("path"), at, &p.Source)
		d.remember(pattern, written)
		if i == 0 {
			p.Source.Path = pattern
			p.Source.Reach = d.store(s, at)
		} else {
			p.Source.MorePaths = append(p.Source.MorePaths, pattern)
		}

		// The origin identifies the job, so it has the paths as written, with their variables.
		if !scheme.MatchString(written) {
			// The working directory's own name=value segments must not become columns.
			if cwd, err := d.env.Real(d.cwd); err == nil && !path.IsAbs(written) && strings.Contains(cwd, "=") {
				p.Source.WorkDir = cwd
			}
			written = d.absolute(written)
		}
		origins = append(origins, written)
	}

	p.Origin = runstate.DigestOf([]byte(strings.Join(origins, "\x00")))
	if len(paths) == 1 {
		d.namedPipe(&p.Source)
	}
}

// readingOptions reads the settings that are common to text formats. compression is shorthand for the
// format's own option.
func (d *decoding) readingOptions(s *section, src *plan.Source, formatName string) {
	src.Detect = s.optionalBool("detect")
	src.Hive = s.optionalBool("hive_partitioning")
	src.Detected.Off = src.Detect != nil && !*src.Detect

	if label := s.text("encoding", ""); label != "" {
		var err error
		src.Encoding, err = textinput.Encoding(label)
		if err != nil {
			s.problem("encoding", "%v", err)
		}
	}

	compression := s.choice("compression", "auto", "none", "gzip", "zstd", "bzip2", textinput.GzipNoEOF)
	if formatName == "parquet" || formatName == textinput.Workbook {
		if src.Encoding != "" {
			s.problem("encoding", "applies only to text sources; remove it")
		}
		if compression != "auto" {
			s.problem("compression", "applies only to text sources; to compress the output, use --output-compression")
		}
		return
	}

	given, isMapping := s.values[formatName].(map[string]any)
	malformed := !isMapping && s.values[formatName] != nil
	if compression != "auto" && formatName != "" && !malformed {
		options := map[string]any{}
		maps.Copy(options, given)
		options["compression"] = compression
		s.values = maps.Clone(s.values)
		s.values[formatName] = options
	}
}

// optionalBool returns a boolean, or nil if it is not set.
func (s *section) optionalBool(name string) *bool {
	if s.value(name, setting.Truth) == nil {
		return nil
	}
	return new(s.truth(name))
}

// isDirectory reports whether a source path is known to be a directory.
func (d *decoding) isDirectory(at string) bool {
	if scheme.MatchString(at) {
		return strings.HasSuffix(at, "/")
	}
	info, err := d.env.Stat(at)
	return err == nil && info.Dir
}

// isMissing reports whether a source path is local, has no wildcard or variable, and does not exist.
func (d *decoding) isMissing(at string) bool {
	if scheme.MatchString(at) || strings.ContainsAny(at, "*?[{") {
		return false
	}

	_, err := d.env.Stat(at)
	return errors.Is(err, fs.ErrNotExist)
}

// kindOf returns the format that reads a file, judging by its extension, or "".
func (d *decoding) kindOf(name string) string {
	if sourcefiles.IsArchive(name) { // as in orders.csv.zip
		name = strings.TrimSuffix(name, path.Ext(name))
	}

	ext := format.Extension(name)
	if textinput.IsWorkbook(ext) { // among other files, it is often a report or a copy of them
		return ""
	}

	for _, k := range d.env.Kinds {
		isAlias := ext != k.Name && textinput.FormatOf(ext) == k.Name
		if slices.Contains(k.Exts, ext) || isAlias {
			return k.Name
		}
	}
	return ""
}

// formatOf derives the format from the paths' extensions or, for a directory or a glob without
// one, from those of its files. tabs reports that some are TSV files.
func (d *decoding) formatOf(top, s *section, src plan.Source) (name string, tabs bool) {
	isInbox := top.values["incremental"] == byFiles
	found := map[string]bool{}

	for _, at := range src.Paths() {
		plain := src.PlainName(at)
		names := []string{strings.TrimSuffix(plain, "/")}
		reason := "the path has no extension"
		if ext := path.Ext(plain); ext != "" {
			reason = "the extension ." + cmp.Or(format.Extension(plain), ext[1:]) + " is not recognized"
		}

		if textinput.IsWorkbook(format.Extension(plain)) && d.allowsWorkbook(s, src, at) {
			found[textinput.Workbook] = true
			continue
		}
		isOtherSpreadsheet := slices.Contains([]string{"xls", "xlsb", "ods"}, format.Extension(plain))
		if isOtherSpreadsheet && s.values["csv"] == nil && !d.env.Loose {
			s.problem("path", "is a spreadsheet in a format that cannot be read; save it as .xlsx or CSV")
			return "", false
		}

		at = plan.ExpandRun(at, d.next)
		needsListing := d.kindOf(names[0]) == "" && (d.isDirectory(at) || strings.HasSuffix(plain, "*") || sourcefiles.IsArchive(at))
		if needsListing {
			var isEmpty bool
			names, reason, isEmpty = d.listFiles(src, at, isInbox)
			if isEmpty {
				continue
			}
		}

		// Files with an unknown extension are ignored, and so is plain text among other formats.
		isMissing := path.Ext(plain) == "" && d.isMissing(at)
		kinds := map[string]bool{}
		for _, name := range names {
			name = src.PlainName(name)
			kinds[d.kindOf(name)] = true
			if textinput.IsWorkbook(format.Extension(name)) {
				reason = "workbooks in a directory or archive are read only if the format is xlsx"
			}
			tabs = tabs || textinput.TabSeparated(format.Extension(name))
		}
		delete(kinds, "")
		if len(kinds) > 1 {
			delete(kinds, copied) // such as README.txt
		}
		if implied := s.impliedFormat(); implied != "" && (len(kinds) == 0 || kinds[copied]) {
			kinds = map[string]bool{implied: true}
		}

		if len(kinds) == 0 && isMissing && !d.env.Loose {
			s.problem("path", "%s does not exist, so its format cannot be detected; correct the path", at)
			return "", false
		}
		if len(kinds) == 0 {
			if !d.env.Loose && d.failed == nil { // recovery has the format in its journal
				d.reportUnknownFormat(s, src, at, names, reason)
			}
			return "", false
		}
		maps.Copy(found, kinds)
	}

	// No path has any file, or the paths must agree on one format.
	d.hasEmptyInbox = len(found) == 0 && isInbox
	if d.hasEmptyInbox && d.env.InboxFormat != "" {
		return d.env.InboxFormat, false
	}
	if len(found) == 0 {
		return d.formatWithoutFiles(top, s), false
	}

	names := slices.Sorted(maps.Keys(found))
	if len(names) > 1 && !d.env.Loose {
		s.problem("format", "is missing and the source has %s files; choose one format, or narrow the path", strings.Join(names, " and "))
	}
	return names[0], tabs
}

// reportUnknownFormat reports that none of names, the files at one source path, shows a format. It gives
// specific advice if it recognizes them, and otherwise the reason.
func (d *decoding) reportUnknownFormat(s *section, src plan.Source, at string, names []string, reason string) {
	if s.offerDecryption(src, names) {
		return
	}
	if d.offerConversion(s, src, names) {
		return
	}
	if d.offerSQLite(s, src, at) {
		return
	}

	s.problem("format", "is missing and %s; use one of %s", reason, d.formatsThat(isRead))
}

// impliedFormat returns the format that a source's options imply, as --delimiter and --json-records do, or "".
func (s *section) impliedFormat() string {
	switch ndjson, _ := s.values["ndjson"].(map[string]any); {
	case s.values["csv"] != nil:
		return "csv"
	case ndjson[textinput.RecordsOption] != nil:
		return "ndjson"
	}
	return ""
}

// formatWithoutFiles returns a format for an empty inbox or export, whose manifest names none: one that the
// job's other settings apply to. It refuses to guess the format of a file that would be written.
func (d *decoding) formatWithoutFiles(top, s *section) string {
	configured := []map[string]any{s.values}
	sinks, _ := top.values["sinks"].([]any)
	for _, sink := range sinks {
		values, _ := sink.(map[string]any)
		to, _ := values["to"].(string)
		hasOwnFormat := values["format"] != nil || d.kindOf(to) != "" || d.env.IsDatabase(to)
		if hasOwnFormat {
			continue
		}

		configured = append(configured, values)

		// Only Parquet has these codecs.
		if values["compression"] == "snappy" || values["compression"] == "lz4_raw" {
			return "parquet"
		}
	}

	for _, values := range configured {
		if i := slices.IndexFunc(d.env.Kinds, func(k format.Kind) bool { return values[k.Name] != nil }); i >= 0 {
			return d.env.Kinds[i].Name
		}
	}

	writesSourceFormat := top.values["on_empty"] == "write" && len(configured) > 1
	if writesSourceFormat && !d.env.Loose && !d.hasEmptyInbox {
		s.problem("format", "is missing, and %s needs it because the source is an empty export; use one of %s", advice.Value("on_empty", "write"), d.formatsThat(isRead))
	}
	return "csv"
}

// listFiles returns the files of a directory, glob or archive that may show its format, and the
// reason to give if none does. isEmpty means that having no files is normal there: it is an empty
// export, or the inbox of an incremental job.
func (d *decoding) listFiles(src plan.Source, at string, isInbox bool) (names []string, reason string, isEmpty bool) {
	if src.DownloadTo != "" {
		return nil, "the server's files cannot show it once they are downloaded", false
	}

	reason = "no file in " + at + " has a known extension"
	i := d.env.storeIndex(at)
	if i < 0 || len(d.problems) > 0 {
		return nil, reason, false
	}

	given := at
	if d.isDirectory(at) {
		at = glob.Below(at)
	}

	ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
	defer cancel()
	store, err := d.env.Backends[i].Store(ctx, src.Place())
	if err == nil {
		names, err = d.list(ctx, store, at)
	}

	switch directory := path.Base(at) == glob.Recursive; {
	case isInbox && errors.Is(err, stage.ErrNoMatch):
		return nil, reason, true
	case directory && errors.Is(err, stage.ErrNoMatch):
		reason = given + " has no files from which to detect it"
		isEmpty, err = sourcefiles.IsEmptyExport(ctx, store, at)
	case directory && slices.ContainsFunc(names, sourcefiles.IsArchive):
		names = slices.DeleteFunc(names, sourcefiles.IsArchive)
		reason += " (zip archives are read only through a glob, such as " + shell.Quote(at+"/*.zip") + ")"
	case sourcefiles.IsArchive(at) && errors.Is(err, fs.ErrNotExist):
		reason = "no archive matches " + at
	case err == nil:
		names, err = archiveEntries(ctx, store, names)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !d.env.Loose {
		d.fail(err)
	}

	if slices.ContainsFunc(names, func(name string) bool { return d.kindOf(name) == "parquet" }) {
		names = slices.DeleteFunc(names, sourcefiles.IsTableMetadata) // reading the source explains what it is
	}
	return names, reason, isEmpty
}

// listing is the result of stage.Store.List.
type listing struct {
	names []string
	err   error
}

// list lists a pattern once, however often the job is decoded.
func (d *decoding) list(ctx context.Context, store stage.Store, pattern string) ([]string, error) {
	l, isListed := d.listed[pattern]
	if !isListed {
		l.names, l.err = store.List(ctx, pattern)
		d.listed[pattern] = l
	}
	return slices.Clone(l.names), l.err
}

// storeIndex returns the index of the backend that reads a location, or -1.
func (e Env) storeIndex(at string) int {
	return slices.IndexFunc(e.Backends, func(b stage.Backend) bool {
		return b.Store != nil && b.Scheme == strings.TrimSuffix(scheme.FindString(at), "://")
	})
}

// archiveEntries replaces the archives among files with the entries of the first that has any.
func archiveEntries(ctx context.Context, store stage.Store, files []string) (names []string, err error) {
	archives := &sourcefiles.Archives{Store: store}
	opened := false
	for _, name := range files {
		if !sourcefiles.IsArchive(name) {
			names = append(names, name)
		} else if !opened {
			var entries []string
			entries, err = archives.Entries(ctx, name)
			if gone := archives.CheckWithdrawn(ctx, name, files, nil); gone != nil {
				return nil, gone
			}
			names = append(names, entries...)
			opened = len(entries) > 0
		}
	}

	if _, invalid := errors.AsType[*format.DataError](err); invalid {
		err = &outcome.Failure{Code: outcome.BadData, Err: err}
	}
	return names, err
}
