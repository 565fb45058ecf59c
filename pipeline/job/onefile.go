package job

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// fileKind gives the format that a destination's name says, where that is the name of one file: it ends in a format's extension, and
// not in a slash, and no folder is called so. Otherwise it is "".
func (d *decoding) fileKind(at string) string {
	name, start := at, scheme.FindString(at)
	if start != "" {
		_, name, _ = strings.Cut(at[len(start):], "/") // behind the bucket or host
	}
	plain, _ := format.CutCompression(name)
	ext := strings.TrimPrefix(path.Ext(plain), ".")
	i := slices.IndexFunc(d.env.Kinds, func(k format.Kind) bool { return slices.Contains(k.Exts, strings.ToLower(ext)) })
	if i < 0 {
		return ""
	}
	if start == "" {
		if info, err := d.env.Stat(plan.ExpandRun(d.absolute(at), d.next)); err == nil && info.Dir {
			return ""
		}
	}
	return d.env.Kinds[i].Name
}

// goByName takes from the name of one file what the job does not say: format and compression.
func (s *sink) goByName() {
	if s.name == "" {
		s.name = s.kind
	}
	_, compression := format.CutCompression(s.filled)
	options, ok := s.values[s.name].(map[string]any)
	if compression == format.Uncompressed || s.values[s.name] != nil && !ok || options["compression"] != nil {
		return
	}
	s.values = maps.Clone(s.values)
	options = maps.Clone(options)
	if options == nil {
		options = map[string]any{}
	}
	options["compression"] = string(compression)
	s.values[s.name] = options
}

// oneFile plans a destination of one file, or refuses it. name is the format of what is written to it.
func (d *decoding) oneFile(s *sink, name string, out *plan.Sink) {
	replace := s.choice("replace", "never", string(plan.ReplaceOurs))
	if s.kind == "" || out.To == "" {
		if replace != "never" && out.To != "" {
			s.problem("replace", "requires a single-file destination, such as orders.csv; files in a directory are never replaced")
		}
		return
	}
	out.File = true
	_, said := format.CutCompression(s.filled)
	_, is := format.CutCompression("x." + out.Ext)
	switch {
	case name != s.kind && name != "":
		s.problem("to", "the extension implies %s but the format is %s; change the extension, or add a trailing slash for a directory", s.kind, name)
	case said != is:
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
