package job

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// replacesFile reports whether the sink spells replace: ours as a table would.
func (s *sink) replacesFile() bool { return s.isFile() && s.values["mode"] == "replace" }

// goByName takes from the name of one file what the job does not say: format and compression.
func (s *sink) goByName() {
	if s.name == "" {
		s.useFormat(s.kind)
	}
	_, compression := format.CutCompression(s.plainName(s.filled))
	switch {
	case compression == format.Uncompressed:
	case s.name != "" && s.name != textinput.Workbook:
		s.defaultOption(s.name, "compression", string(compression))
	case s.values["compression"] == nil: // the format will be the source's, or has no such option
		s.values["compression"] = string(compression)
	}
}

// defaultOption sets an option of a format, unless the job has set it.
func (s *sink) defaultOption(formatName, name string, value any) {
	options := s.editable(formatName)
	if options.values[name] == nil {
		options.values[name] = value
	}
}

// replacePolicy reads replace. By default, a job that writes the same file in each run replaces it, if
// the destination allows that.
func (d *decoding) replacePolicy(s *sink) string {
	const key, ours, never = "replace", string(plan.ReplaceOurs), "never"
	choices := []string{ours, never}
	policy := decode.Get(s.mapping(), setting.Key{Path: key, Choices: choices}, never, decode.Choice(choices...))
	if s.replacesFile() {
		return ours
	}

	i := d.env.storeIndex(s.filled)
	hasManifestsElsewhere := s.manifestTo != "" || s.values[metadataTo] != nil
	canReplace := i >= 0 && d.env.Backends[i].Keeps == "" && !hasManifestsElsewhere
	if s.isFile() && s.repeats && canReplace && !s.has(key) && !s.has("mode") {
		s.noteDefault(key, ours)
		return ours
	}
	return policy
}

// oneFile plans a destination of one file, or refuses it. name is the format of what is written to it.
func (d *decoding) oneFile(s *sink, name string, out *plan.Sink) {
	replace := d.replacePolicy(s)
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
