package job

import (
	"cmp"
	"context"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Whether a destination is a single file or a directory, and what its name says about its format.

// layoutFile is the layout that makes a destination a single file whatever its name. The plan has only
// Sink.File for it, so that adding it to a job that writes orders.csv changes no digest.
const layoutFile = "file"

// statTimeout bounds askStore.
const statTimeout = 30 * time.Second

// likeFile matches a path whose last extension starts with a letter.
var likeFile = regexp.MustCompile(`[^/]\.(\pL[\pL\pN]*)$`)

// otherFormatExtensions promise a format that is not written, unless the job names one.
var otherFormatExtensions = []string{"psv", "xls", "ods", "xml", "avro", "orc", "arrow", "pq", "sql", "sqlite", "zip"}

func (t target) isFile() bool { return t.declaredFile || t.kind != "" }

// extensionOf returns the extension that would tell a file's format, or "" if the location has none or
// ends in a slash.
func extensionOf(at string) string {
	name, _ := format.CutCompression(strings.TrimPrefix(at, storeOf(at)))
	if !likeFile.MatchString(name) {
		return ""
	}
	return format.Extension(name)
}

// findFile makes a sink a single file if its layout says so. By default, a name with an extension does,
// unless it is an existing directory, to which the job may have been writing.
func (d *decoding) findFile(s *sink) {
	ext := extensionOf(s.plainName(s.written))
	isNamedLikeFile := ext != "" && s.filled != "" && d.hasBackend(s.written)

	switch {
	case s.values["layout"] == layoutFile:
		d.declareFile(s)
	case s.isFile():
	case isNamedLikeFile && !s.has("layout") && !d.directoryExists(s):
		s.noteDefault("layout", layoutFile)
		d.checkImpliedFormat(s, ext)
		d.declareFile(s)
	case s.formatName() != "" && s.formatName() == d.fileFormat(s.filled): // a variable has the extension
		s.kind = s.formatName()
	case d.env.Existing:
		s.declaredFile = d.fileExists(s)
	}
}

// checkImpliedFormat refuses an extension that has made the destination a file, but does not tell its format.
func (d *decoding) checkImpliedFormat(s *sink, ext string) {
	isKnown := d.outputFormatOf(ext) != "" || slices.Contains(otherFormatExtensions, ext) // formatByExtension refuses the latter
	if isKnown || s.has("format") || d.env.Loose || d.env.Existing {
		return
	}

	if needsLoader := d.sinkRecipe(ext + "://"); needsLoader != "" { // as for warehouse.duckdb
		s.problem("to", "%s", needsLoader)
		return
	}

	if ext == "db" {
		s.problem("to", "is named like a SQLite database; write it as %s, or name a format with %s", shell.Quote("sqlite://"+s.written), advice.Key(s.at("format")))
		return
	}

	// Alone, .asc also stands for plain ASCII.
	isArmored := ext == "asc" && d.outputFormatOf(extensionOf(strings.TrimSuffix(s.written, path.Ext(s.written)))) != ""
	if isArmored || slices.Contains(encryptedExtensions, ext) {
		s.refuseEncryptedName("to", ext, advice.Textf("%s and %s", advice.Key(s.at("format")), s.confirmName()))
		return
	}
	s.problem("to", ".%s is not an output format; use the extension of one (%s), name one with %s, or add a trailing slash for a directory",
		ext, d.writers(), advice.Key(s.at("format")))
}

// declareFile applies layout: file.
func (d *decoding) declareFile(s *sink) {
	if s.filled == "" {
		return // already reported
	}
	_, name := path.Split(strings.TrimPrefix(s.filled, storeOf(s.filled)))
	if name == "" || name == "~" || d.isDirectory(plan.ExpandRun(d.absolute(s.filled), d.next)) {
		s.problem("to", "%s is a directory, but %s needs the name of a file; add one, or move the directory away", s.written, advice.Value("layout", layoutFile))
		return
	}
	if err := stage.CheckFinal(name); err != nil {
		s.problem("to", "%v; choose another", err)
	}
	s.declaredFile = true
	d.formatByExtension(s, s.plainName(name))
}

// formatByExtension handles the extensions of a file's name for which fileKind returns no format.
func (d *decoding) formatByExtension(s *sink, name string) {
	switch ext := format.Extension(name); {
	case textinput.TabSeparated(ext) && cmp.Or(s.name, "csv") == "csv":
		s.name = "csv"
		s.defaultOption(s.name, "delimiter", "\t")
	case s.name != "" || d.env.Existing:
	case onlySuggests(d.outputFormatOf(ext)):
		s.useFormat(d.outputFormatOf(ext))
	case slices.Contains(otherFormatExtensions, ext):
		s.problem("format", "is missing, and .%s is not an output format; use one of %s", ext, d.writers())
	}
}

// onlySuggests reports whether a job may write another format under a format's extension, as it does
// with NDJSON in a .json file.
func onlySuggests(formatName string) bool {
	_, isVariant := variantNamed(formatName)
	return isVariant || formatName == textinput.Workbook
}

// fileKind is fileFormat for the extensions that settle the format.
func (d *decoding) fileKind(at string) string {
	if name := d.fileFormat(at); !onlySuggests(name) {
		return name
	}
	return ""
}

// fileFormat gives the format that a destination's name says, where that is the name of one file: it ends in a format's extension, and
// not in a slash, and no folder is called so. Otherwise it is "".
func (d *decoding) fileFormat(at string) string {
	name, start := at, scheme.FindString(at)
	if start != "" {
		_, name, _ = strings.Cut(at[len(start):], "/") // behind the bucket or host
	}
	implied := d.outputFormatOf(format.Extension(name))
	if implied == "" {
		return ""
	}
	if start == "" {
		if info, err := d.env.Stat(plan.ExpandRun(d.absolute(at), d.next)); err == nil && info.Dir {
			return ""
		}
	}
	return implied
}

// directoryExists reports whether there is a directory at a sink's location.
func (d *decoding) directoryExists(s *sink) bool {
	at := plan.ExpandRun(s.filled, d.next)
	if !scheme.MatchString(at) {
		return d.isDirectory(d.absolute(at))
	}

	return len(plan.VariablesOf(at)) == 0 && d.askStore(s, at, func(ctx context.Context, store stage.Store, to string) bool {
		names, err := store.List(ctx, glob.Below(to))
		return err == nil && len(names) > 0
	})
}

// fileExists reports whether there is a file at a sink's location.
func (d *decoding) fileExists(s *sink) bool {
	if !scheme.MatchString(s.filled) {
		info, err := d.env.Stat(d.absolute(s.filled))
		return err == nil && info.Regular
	}

	return !d.isDirectory(s.filled) && d.askStore(s, s.filled, func(ctx context.Context, store stage.Store, to string) bool {
		found, err := store.Stat(ctx, to)
		return err == nil && found.Size > 0 // an empty object may stand for a directory
	})
}

// askStore returns the answer to a question about a remote location of a sink. It returns false if the
// store cannot be reached, which opening the sink reports.
func (d *decoding) askStore(s *sink, at string, ask func(ctx context.Context, store stage.Store, to string) bool) bool {
	i := d.env.storeIndex(at)
	if i < 0 {
		return false
	}
	backend := d.env.Backends[i]
	options, _ := s.values[backend.Name].(map[string]any)
	place, err := backend.Expand(at, options, 0)
	if err != nil {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), statTimeout)
	defer cancel()
	store, err := backend.Store(ctx, splitsink.Data(place))
	if err != nil {
		return false
	}
	if closer, ok := store.(io.Closer); ok {
		defer closer.Close() // it has only read
	}
	return ask(ctx, store, place.To)
}
