package job

import (
	"cmp"
	"context"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// layoutFile is the layout that makes a destination a single file whatever its name. The plan has only
// Sink.File for it, so that adding it to a job that writes orders.csv changes no digest.
const layoutFile = "file"

// statTimeout bounds fileExists.
const statTimeout = 30 * time.Second

func (t target) isFile() bool { return t.declaredFile || t.kind != "" }

// replacesFile reports whether the sink spells replace: ours as a table would.
func (s *sink) replacesFile() bool { return s.isFile() && s.values["mode"] == "replace" }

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

// otherFormatExtensions promise a format that is not written, unless the job names one.
var otherFormatExtensions = []string{"psv", "xls", "ods", "xml", "avro", "orc", "arrow", "pq", "sql", "sqlite", "zip"}

// formatByExtension handles the extensions of a file's name for which fileKind returns no format.
func (d *decoding) formatByExtension(s *sink, name string) {
	switch ext := format.Extension(name); {
	case textinput.TabSeparated(ext) && cmp.Or(s.name, "csv") == "csv":
		s.name = "csv"
		s.defaultOption("delimiter", "\t")
	case s.name != "" || d.env.Existing:
	case mustBeNamed(d.outputFormatOf(ext)):
		s.useFormat(d.outputFormatOf(ext))
	case slices.Contains(otherFormatExtensions, ext):
		s.problem("format", "is missing, and .%s is not an output format; use one of %s", ext, d.writers())
	}
}

// fileExists reports whether there is a file at a sink's location. Opening the sink reports any error.
func (d *decoding) fileExists(s *sink) bool {
	if !scheme.MatchString(s.filled) {
		info, err := d.env.Stat(d.absolute(s.filled))
		return err == nil && info.Regular
	}
	i := d.env.storeIndex(s.filled)
	if i < 0 || d.isDirectory(s.filled) {
		return false
	}
	backend := d.env.Backends[i]
	options, _ := s.values[backend.Name].(map[string]any)
	place, err := backend.Expand(s.filled, options, 0)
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
	found, err := store.Stat(ctx, place.To)
	return err == nil && found.Size > 0 // an empty object may stand for a directory
}

// fileKind is fileFormat for the extensions that make a destination a single file by themselves.
func (d *decoding) fileKind(at string) string {
	if name := d.fileFormat(at); !mustBeNamed(name) {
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

// goByName takes from the name of one file what the job does not say: format and compression.
func (s *sink) goByName() {
	if s.name == "" {
		s.useFormat(s.kind)
	}
	_, compression := format.CutCompression(s.plainName(s.filled))
	switch {
	case compression == format.Uncompressed:
	case s.name != "" && s.name != textinput.Workbook:
		s.defaultOption("compression", string(compression))
	case s.values["compression"] == nil: // the format will be the source's, or has no such option
		s.values = maps.Clone(s.values)
		s.values["compression"] = string(compression)
	}
}

// defaultOption sets an option of the sink's format, unless the job has set it.
func (s *sink) defaultOption(name string, value any) {
	options, ok := s.values[s.name].(map[string]any)
	if s.values[s.name] != nil && !ok || options[name] != nil {
		return
	}
	s.values = maps.Clone(s.values)
	options = maps.Clone(options)
	if options == nil {
		options = map[string]any{}
	}
	options[name] = value
	s.values[s.name] = options
}

// oneFile plans a destination of one file, or refuses it. name is the format of what is written to it.
func (d *decoding) oneFile(s *sink, name string, out *plan.Sink) {
	replace := s.choice("replace", "never", string(plan.ReplaceOurs))
	if s.replacesFile() {
		replace = string(plan.ReplaceOurs)
	}
	if !s.isFile() || out.To == "" {
		if replace != "never" && out.To != "" {
			s.problem("replace", "requires a single-file destination, such as orders.csv; files in a directory are never replaced")
		}
		return
	}
	out.File = true
	name = cmp.Or(s.variant, name)
	_, said := format.CutCompression(s.plainName(s.filled))
	_, is := format.CutCompression("x." + out.Ext)
	switch {
	case s.declaredFile && said == format.Uncompressed: // the settings win over the extension
	case !s.declaredFile && name != s.kind && name != "":
		s.problem("to", "the extension implies %s but the format is %s; change the extension, keep it with %s, or add a trailing slash for a directory",
			s.kind, name, advice.Value("layout", layoutFile))
	case said != is && name != textinput.Workbook: // applyCompression refuses to compress a workbook
		s.problem("to", "the extension implies compression %s but the setting is %s; make them match", said, is)
	}
	for _, name := range []string{"partition_by", "max_folders", "max_file_bytes"} {
		if s.values[name] != nil {
			s.problem(name, "cannot be used with the single-file destination %s; remove it or export to a directory", s.written)
		}
	}
	if out.Layout == plan.LayoutDir {
		s.problem("layout", "dir cannot be used with the single-file destination %s, which is already published atomically; remove it", s.written)
	}
	if replace == "never" {
		return
	}
	if s.manifestTo != "" {
		s.problem("manifest_to", "cannot be used with %s, which needs the manifests beside the file; remove one of them", advice.Value("replace", "ours"))
	}
	out.Replace = plan.ReplaceOurs
	i := slices.IndexFunc(d.env.Backends, func(b stage.Backend) bool { return b.Scheme != "" && strings.HasPrefix(out.To, b.Scheme+"://") })
	if i >= 0 && d.env.Backends[i].Keeps != "" {
		s.problem("replace", "is not supported on %s://: %s; use one file name per key, such as orders-{key}.csv", d.env.Backends[i].Scheme, d.env.Backends[i].Keeps)
	}
}

// oneUnit plans a run whose destination is one file: it is written by one subtask, and not cut. What asks for more is refused.
func (d *decoding) oneUnit(p *plan.Plan, checkpoint *section) {
	if !p.File() {
		return
	}
	at := p.Sinks[slices.IndexFunc(p.Sinks, func(s plan.Sink) bool { return s.File })].To
	const more = "cannot be used with the single-file destination %s; remove it or export to a directory"
	if p.Subtasks > 1 {
		d.problem("subtasks", more, at)
	}
	for _, name := range slices.Sorted(maps.Keys(checkpoint.values)) {
		checkpoint.problem(name, more, at)
	}
	p.Subtasks, p.Checkpoint = 1, plan.Checkpoint{}
}
