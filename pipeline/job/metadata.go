package job

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	metadataTo      = "metadata_to"
	metadataOptions = "metadata_options"
)

// delegateMetadata hands a sink's metadata_to to a backend that has an option of that name.
func (d *decoding) delegateMetadata(s *section, to string) {
	b := d.backendOf(to, func(b stage.Backend) bool {
		return slices.ContainsFunc(b.Options, func(k setting.Key) bool { return k.Path == metadataTo })
	})
	if b == nil || s.values[metadataTo] == nil {
		return
	}

	given := s.section(b.Name)
	given.forbid([]string{metadataTo}, "is also set beside `to`; remove one of them")

	options := maps.Collect(maps.All(given.values))
	options[metadataTo] = s.values[metadataTo]
	s.values = maps.Clone(s.values)
	s.values[b.Name] = options
	delete(s.values, metadataTo)
}

// metadata reads where a file sink keeps what is not output: its temporary files and commit records.
func (d *decoding) metadata(s *sink, out *plan.Sink) {
	out.Staging = d.fileStaging(s.section)
	to := s.text(metadataTo, "")
	options := s.section.section(metadataOptions)
	switch {
	case to == "":
		s.forbid([]string{metadataOptions}, "requires metadata_to, and a destination other than SFTP")
	case len(plan.VariablesOf(to)) > 0:
		s.problem(metadataTo, "cannot use variables; name a fixed directory, in which each destination gets its own")
	case out.Layout == plan.LayoutDir:
		s.problem(metadataTo, "cannot be used with %s, which publishes the manifest inside the directory", advice.Value("layout", "dir"))
	case out.Replace == plan.ReplaceOurs:
		s.problem(metadataTo, "cannot be used with %s, which needs the manifests beside the file; remove one of them", advice.Value("replace", "ours"))
	default:
		base := d.metadataPlace(s.section, to, options)
		if out.To != "" && inside(base.To+"/", out.To) {
			s.problem(metadataTo, "is inside the destination; use a separate directory")
		}
		out.Reach = splitsink.With(out.Reach, base)
	}
}

// metadataPlace resolves metadata_to. Without options of its own, it has the sink's for its backend.
func (d *decoding) metadataPlace(s *section, to string, options *section) stage.Place {
	t := d.target(s.at(metadataTo), to)
	t.kind = "" // it is a directory, whatever its name
	b, ok := d.backend(d.sectionOf(s.path, nil), metadataTo, t.written, "backend", func(b stage.Backend) bool { return b.Capabilities == nil })
	if !ok || t.filled == "" || !d.usable(s.at(metadataTo), t.filled) {
		return stage.Place{}
	}

	if b.Expand == nil {
		s.forbid([]string{metadataOptions}, "does not apply to a local directory; remove it")
		return stage.Place{To: d.local(s.at(metadataTo), t)}
	}

	if !options.given {
		options = s.section(b.Name)
	}
	place, err := b.Expand(t.filled, options.values, 0)
	if err != nil {
		d.optionProblems(s.at(metadataTo), options, err)
	}
	return place
}
