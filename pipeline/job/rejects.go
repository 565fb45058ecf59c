package job

import (
	"maps"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// rejects reads what becomes of records that are refused. Their place is one more sink, the last one.
func (d *decoding) rejects(top *section, p *plan.Plan, violations bool) {
	what := top.choice("on_bad_row", "fail", "reject")
	to := top.text("rejects_to", "")
	most := top.whole("max_rejects", plan.DefaultMaxRejects, 0, maxWhole)
	if p.FailBadRows = what == "fail" && violations; what == "fail" && !violations {
		said := top.values["on_bad_row"]
		for _, name := range []string{"rejects_to", "max_rejects"} {
			if top.values[name] != nil && (said == nil || said == what) {
				top.problem(name, "requires %s or %s", advice.Value("on_bad_row", "reject"), advice.Value("on_constraint", "reject"))
			}
		}
		return
	}
	if to == "" {
		if top.values["rejects_to"] == nil {
			top.problem("rejects_to", "is missing; set a directory for rejected rows")
		}
		return
	}
	p.MaxRejects = most
	into := d.target("rejects_to", to)
	if into.kind != "" {
		d.problem("rejects_to", "must be a directory, but %s looks like a file; add a trailing slash or choose another name", to)
		into.filled = ""
	}
	place := d.destination(d.optionsOf(top, p, to), "rejects_to", into, p.Checkpoint.Bytes)
	at := place.To
	for i, s := range p.Sinks {
		if server := location.Server(at); server != "" && server == location.Server(s.To) { // it has the same limits
			place.Reach = splitsink.With(place.Reach, splitsink.Base(s.Reach))
		}
		switch {
		case s.To == "" || at == "":
		case s.PGP != nil && (at == s.Place().To || inside(at, s.Place().To) && !s.File):
			d.problem("rejects_to", "would put unencrypted rows in the encrypted destination %s; use a separate directory", s.To)
		case inside(at, s.To):
			d.problem("rejects_to", "is inside %s, so readers of %s would see rejected rows; use a separate directory", sinkPath(i), s.To)
		case inside(s.To, at):
			d.problem("rejects_to", "contains %s, which would mix exported and rejected rows; use a separate directory", sinkPath(i))
		case s.PGP != nil && strings.HasPrefix(at, "sftp://") && location.Server(at) == location.Server(s.To):
			d.warn("rejects_to", "rejected rows are not encrypted, and go to the server of %s", sinkPath(i))
		}
	}
	p.Sinks = append(p.Sinks, plan.Sink{To: at, Reach: place.Reach, Shape: place.Shape, Format: plan.RejectsFormat, Ext: plan.RejectsExt, Rejects: true})
}

// onConstraint reads the action for rows that a table refuses, and reports whether they are rejected.
func (d *decoding) onConstraint(top *section, p *plan.Plan) bool {
	if top.choice(plan.OnConstraint, "fail", "reject") == "fail" {
		return false
	}
	switch {
	case len(p.Sinks) > 1:
		top.problem(plan.OnConstraint, "reject needs a single sink, because the others would lose the rows that one table refuses; use one job per sink")
	case len(p.Sinks) == 0 || p.Sinks[0].To == "": // that has been reported
	case p.Sinks[0].Records == nil || !p.Sinks[0].Records.Sifts:
		top.problem(plan.OnConstraint, "reject is not supported by this destination in this mode, because it cannot try rows against constraints before the commit; "+
			"remove it, or load a single table of %s", d.schemesThat(func(b stage.Backend) bool { return b.InMode("append").Sifts }))
	default:
		p.Sinks[0].Shape = maps.Collect(maps.All(p.Sinks[0].Shape))
		p.Sinks[0].Shape[plan.OnConstraint] = "reject"
	}
	return true
}

// optionsOf gives a section of the job's top with the options of its first sink that is of the same kind as an address.
func (d *decoding) optionsOf(top *section, p *plan.Plan, at string) *section {
	like := *top
	like.values = maps.Clone(top.values)
	for i, s := range p.Sinks {
		m, want := scheme.FindStringSubmatch(s.To), scheme.FindStringSubmatch(at)
		sinks, _ := top.values["sinks"].([]any)
		if m == nil || want == nil || m[1] != want[1] || i >= len(sinks) {
			continue
		}
		if sink, ok := sinks[i].(map[string]any); ok {
			for _, b := range d.env.Backends {
				if b.Scheme == m[1] && sink[b.Name] != nil {
					like.values[b.Name] = sink[b.Name]
				}
			}
		}
		break
	}
	return &like
}

// inside tells whether a place lies in another one.
func inside(place, other string) bool {
	return strings.HasPrefix(place, strings.TrimSuffix(other, "/")+"/")
}
