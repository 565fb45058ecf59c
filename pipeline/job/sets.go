package job

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// plainName is what a file can be called everywhere.
var plainName = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)

// marker reads the name of the file that tells readers that a run is whole. ext is that of the artifacts.
func (s *sink) marker(ext string) string {
	name := s.text("marker", "")
	if name == "" || len(plan.VariablesOf(name)) > 0 { // trigger checks a template
		return name
	}
	_, manifest := runstate.ParseManifestName(name)
	switch {
	case !plainName.MatchString(name):
		s.problem("marker", "invalid file name %q; use only letters, digits and . _ -, as in _SUCCESS", name)
	case manifest == nil || stage.CheckNote(name, "tmp-", "probe-") != nil:
		s.problem("marker", "%q is reserved by clinkctl; use another name, such as _SUCCESS", name)
	case ext != "" && strings.HasSuffix(name, "."+ext):
		s.problem("marker", "%q has the extension of the output files and would be read as data; use another name, such as _SUCCESS", name)
	}
	return name
}

// layout reads how a sink's artifacts appear.
func (d *decoding) layout(s *sink) plan.Layout {
	choices := []string{"files", string(plan.LayoutDir), layoutFile}
	layout := decode.Get(s.mapping(), setting.Key{Path: "layout", Choices: choices}, "", decode.Choice(choices...))
	if layout != string(plan.LayoutDir) {
		return plan.LayoutFiles
	}
	for _, b := range d.env.Backends {
		if m := scheme.FindStringSubmatch(s.written); m != nil && m[1] == b.Scheme && b.NoSets != "" {
			s.problem("layout", "dir is not supported on %s://: %s; have readers wait for the manifest or a success marker instead", b.Scheme, b.NoSets)
		}
	}
	return plan.LayoutDir
}

// manifestPlaces reads where manifests go that do not go to their sink.
func (d *decoding) manifestPlaces(top *section, p *plan.Plan, wanted []*sink) {
	for i, s := range wanted {
		if s.manifestTo == "" {
			continue
		}
		if p.Sinks[i].Layout == plan.LayoutDir {
			s.problem("manifest_to", "cannot be used with %s, which publishes the manifest inside the directory", advice.Value("layout", "dir"))
			continue
		}
		checkManifestKey(s)
		like := d.optionsOf(top, p, s.manifestTo)
		like.path = s.path
		to := d.target(s.at("manifest_to"), s.manifestTo)
		to.kind = "" // it is a folder, whatever it is called
		place := d.destination(like, "manifest_to", to, p.Checkpoint.Bytes)
		for j, o := range p.Sinks {
			if place.To != "" && (o.To == place.To || o.ManifestTo != nil && o.ManifestTo.To == place.To) {
				s.problem("manifest_to", "%s also receives the manifest of sinks.%d, which has the same name; use a separate directory", place.To, j)
			}
		}
		p.Sinks[i].ManifestTo = &plan.Location{To: place.To, Reach: place.Reach, Shape: place.Shape}
	}
}

// checkManifestKey rejects formats of the key with which a directory's path does not tell where its
// manifests are. verify and forget find them by that path.
func checkManifestKey(s *sink) {
	dir := s.written
	if s.isFile() {
		dir = path.Dir(dir)
	}
	known, needed := template.Names(dir), template.Names(s.manifestTo)

	isFormat := func(name string) bool { return template.IsKey(name) && name != plan.VarKey }
	if slices.Contains(known, plan.VarKey) || !slices.ContainsFunc(slices.Concat(known, needed), isFormat) {
		return
	}

	for _, name := range needed {
		if template.IsKey(name) && !slices.Contains(known, name) {
			s.problem("manifest_to", "uses {%s}, but the destination's directory does not; write the key in the same form in both", name)
		}
	}
}

// setsApart refuses a job that would write into a folder which is to appear at once.
func (d *decoding) setsApart(p *plan.Plan) {
	for i, s := range p.Sinks {
		if s.Layout != plan.LayoutDir || s.To == "" {
			continue
		}
		if slices.ContainsFunc(p.Sinks, func(o plan.Sink) bool {
			return inside(o.To, s.To) || o.ManifestTo != nil && (o.ManifestTo.To == s.To || inside(o.ManifestTo.To, s.To))
		}) {
			d.problem(sinkPath(i), "is published atomically (layout: dir), but this job also writes other files inside it; use separate directories")
		}
	}
}
