package job

import (
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// cursorKeys are the settings that need a cursor.
var cursorKeys = []string{"incremental", "cursor", "lag", "cursor_zone", "start_from"}

// withoutUnusedCursorKeys returns a job's settings for the tables that have no entry. Without a cursor of
// its own, the job may hold the other cursor settings for the entries that have one.
func withoutUnusedCursorKeys(settings map[string]any) map[string]any {
	entries, _ := settings["tables"].([]any)
	if settings["cursor"] != nil || settings["incremental"] == byChanges {
		return settings
	}

	hasCursor := func(x any) bool {
		entry, _ := x.(map[string]any)
		return entry["cursor"] != nil
	}
	if !slices.ContainsFunc(entries, hasCursor) {
		return settings
	}
	return without(settings, cursorKeys...)
}

func without(settings map[string]any, names ...string) map[string]any {
	settings = maps.Clone(settings)
	for _, name := range names {
		delete(settings, name)
	}
	return settings
}

// decodeEntry returns the plan of a table to which an entry applies. base is that of the other tables.
func (d *decoding) decodeEntry(settings map[string]any, entry *section, base *plan.Plan) plan.Plan {
	// own returns the path of the entry's setting that stands for one of the job's, or else that path.
	own := func(path string) string {
		segments := strings.Split(path, ".")
		switch segments[0] {
		case "source":
			segments = segments[min(1, len(segments)-1):]
		case "sinks":
			segments = segments[min(2, len(segments)-1):]
		}
		if entry.values[segments[0]] == nil {
			return path
		}
		return entry.at(strings.Join(segments, "."))
	}

	// The job is decoded again with the entry's settings. Its warnings would repeat those of the first
	// time, so only new ones about unexpanded text are passed on.
	sub := d.fork(func(path string) Place { return d.where(own(path)) })
	sub.many = true
	job := sub.job(&section{d: sub, values: d.applyEntry(settings, entry, base), given: true})
	for _, l := range sub.literals {
		l.at = own(l.at)
		d.warnLiteral(l)
	}

	for _, problem := range sub.problems {
		if at := own(problem.Path); at != problem.Path {
			problem.Path = at
		} else {
			problem.Text = advice.Textf("%s (for the tables of %s)", problem.Text, entry.path)
		}
		d.problems = append(d.problems, problem)
	}
	if sub.failed != nil {
		d.fail(sub.failed)
	}
	return job.Plan
}

// applyEntry returns a job's settings with those of an entry. A null removes a setting, and so does a
// choice that it cannot go with.
func (d *decoding) applyEntry(settings map[string]any, entry *section, base *plan.Plan) map[string]any {
	top := without(settings, "tables")
	source := maps.Clone(top["source"].(map[string]any))
	var sinks []any
	for i, x := range top["sinks"].([]any) {
		sinks = append(sinks, d.applyToSink(x.(map[string]any), entry.values, base.Sinks[i]))
	}
	top["source"] = source
	top["sinks"] = sinks

	if _, set := entry.values["columns"]; set {
		delete(source, "types")
	}
	for _, k := range tableSettings {
		switch v, set := entry.values[k.name]; {
		case !set:
		case k.in == "":
			top[k.name] = v
		case k.in == "source":
			source[k.name] = v
		case v != nil && !slices.ContainsFunc(base.RowSinks(), func(s plan.Sink) bool { return d.takes(s, k.name) }):
			entry.problem(k.name, "applies to none of the job's destinations")
		}
	}

	// What remains is to decide whether the entry's tables have a cursor. Tables that are replaced do not
	// inherit the job's.
	if top["incremental"] == byChanges {
		return top
	}
	replaces := entry.values["mode"] == "replace" || entry.values["replace_where"] != nil
	if replaces && entry.values["cursor"] == nil {
		top["cursor"] = nil
	}

	if top["cursor"] != nil {
		top["incremental"] = byCursor
		return top
	}

	inherited := slices.DeleteFunc(slices.Clone(cursorKeys), func(name string) bool { return entry.values[name] != nil })
	return without(top, inherited...)
}

// applyToSink returns a sink's settings with those of an entry that the sink takes.
func (d *decoding) applyToSink(settings, entry map[string]any, s plan.Sink) map[string]any {
	settings = maps.Clone(settings)
	if mode := entry["mode"]; mode != nil && mode != settings["mode"] {
		settings = without(settings, slices.Concat(upsertKeys, []string{"replace_where"})...)
	}
	if by, set := entry["partition_by"]; set && by == nil {
		delete(settings, "max_folders")
	}

	for _, k := range tableSettings {
		if v, set := entry[k.name]; set && k.in == "sinks" && d.takes(s, k.name) {
			settings[k.name] = v
		}
	}
	return settings
}

// takes reports whether a sink has one of the settings that an entry can override.
func (d *decoding) takes(s plan.Sink, name string) bool {
	if s.Records == nil {
		return slices.Contains(fileKeys, name)
	}
	backend := d.recordBackend(s.URL)
	return slices.Contains(tableKeys, name) || backend != nil && slices.Contains(backend.SinkKeys, name)
}
