package job

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/envlocation"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Tables and topics as sinks. Their URLs may hold passwords, so no problem quotes them.

// tableKeys are the sink keys that a record backend receives among its options.
var tableKeys = []string{"table", "mode", "create_table", "primary_key", "delete_missing", "version_column", "queue", "replace_where", features.OnCascade}

// fileKeys are the sink keys that apply only to files.
var fileKeys = []string{"format", "compression", "pgp", "layout", "marker", "file_name", "first_part", "manifest_to", metadataTo, metadataOptions, "partition_by", "max_folders", "max_file_bytes", "replace"}

// redoesTables reports whether --overwrite replaces the rows of the tables that a job would append to.
// With a key or a position, a table also has the rows of other runs that must stay.
func (d *decoding) redoesTables(p *plan.Plan) bool {
	return d.env.Overwrite && p.FailExisting && d.env.Key == "" && p.Incremental == nil
}

// recordSink decodes a sink that is a table or topic, even an invalid one. It returns nil for files.
// With redoes, the default mode is replace.
func (d *decoding) recordSink(s *section, to string, redoes bool) *plan.Sink {
	out := &plan.Sink{Records: &stage.Capabilities{}}
	table := s.text("table", "")
	options := map[string]any{
		"table":            d.fillName(s.at("table"), table),
		"mode":             s.choice("mode", "append", "replace", "upsert"),
		"version_column":   s.text("version_column", ""),
		"queue":            s.truth("queue"),
		"replace_where":    s.text("replace_where", ""),
		features.OnCascade: s.choice(features.OnCascade, "fail", features.AllowCascade),
	}
	maps.DeleteFunc(options, func(name string, _ any) bool { return s.values[name] == nil })

	creates := s.truthOr("create_table", true)

	// With many tables, the table is a template. The backend checks a placeholder instead.
	filled, _ := options["table"].(string)
	if d.many {
		filled = cmp.Or(filled, "{"+plan.VarTable+"}")
		options["table"] = anyTable
		d.warnUnexpanded(s.at("table"), filled, template.InPath)
	} else {
		d.warnUnexpanded(s.at("table"), filled, template.InName)
	}

	key := s.columnNames("primary_key")
	deleteMissing := s.truth("delete_missing")

	// Recovery needs no URL, so it accepts a variable with any value.
	if problem := d.sinkRecipe(to); problem != "" && !d.env.Loose {
		s.problem("to", "%s", problem)
		return out
	}

	if m := envlocation.Reference.FindStringSubmatch(to); m != nil && d.env.Getenv != nil {
		out.URLEnv = m[1]
		to = strings.TrimSpace(d.env.Getenv(m[1]))
	}
	d.delegateMetadata(s, to)
	backend := d.recordBackend(to)
	if backend == nil && out.URLEnv != "" {
		if !d.env.Loose {
			s.problem("to", "set the environment variable %s to %s", out.URLEnv, envLocations)
		}
		return out
	}
	if backend == nil {
		return nil
	}

	if backend.NoCreate == "" || s.has("create_table") {
		options["create_table"] = creates
	}
	out.Staging = d.staging(s)
	for _, name := range backend.SinkKeys {
		if v := s.value(name); v != nil {
			options[name] = v
		}
	}
	if d.acceptsPolicies && backend.RowSecurity {
		options["accept_row_security"] = true
		d.usesPolicies = true
	}
	s.forbidFileKeys(*backend)
	d.checkScope(s, backend, options)
	if redoes && options["mode"] == nil && hasMode(*backend, "replace") {
		options["mode"] = "replace"
	}
	*out.Records = s.checkMode(backend, options, key, deleteMissing)

	// The backend's own section must not repeat the options that are derived from other settings.
	own := s.section(backend.Name)
	own.forbid([]string{"new_primary_key"}, "is not an option; set primary_key in the sink")
	own.forbid([]string{"changes"}, "is not an option; set incremental: changes")
	own.forbid(tableKeys, "belongs directly in the sink, beside `to`")
	own.forbid([]string{plan.OnConstraint}, "belongs at the top of the job")
	maps.Copy(options, own.values)
	s.close()

	out.URL = d.fillName(s.at("to"), to)
	if d.many && backend.TableSets == nil {
		s.problem("to", "%s:// cannot receive many tables; use files, Iceberg or a SQL database, or one job per table", backend.Scheme)
		return out
	}
	if d.many && tableInURL.MatchString(to) {
		s.problem("to", "cannot name a table or use {table} in a job of many tables; use %s, as in shop.{table}", advice.Key("sinks.0.table"))
		return out
	}

	place, err := backend.Expand(out.URL, options, 0)
	if err != nil && d.many && strings.Contains(filled, ".") { // the backend may require a namespace
		options["table"] = anyTable + "." + anyTable
		place, err = backend.Expand(out.URL, options, 0)
	}
	if err != nil {
		if !d.env.Loose {
			d.optionProblems(s.at("to"), own, err)
		}
		return out
	}

	out.Route = d.describeURL(s.at("to"), out.URL, backend.ParseURL).Route
	out.To = place.To
	out.Reach = place.Reach
	out.Shape = place.Shape
	out.Records = new(backend.Capabilities(place))
	d.expanded.addURL(out.To, to+" "+table, d.own)
	d.noteKey(filled, table)
	if d.many {
		d.expanded.add(filled, table)
		d.checkTableSet(s, backend, out, filled)
	}

	hasVariables := d.many || out.URL != to || table != "" && options["table"] != table
	if hasVariables { // the default job name is the same for every key
		d.written[out.To] = redact.Stable(withoutRoute(to, out)) + " " + table
	}
	return out
}

// hasBackend reports whether to is a path, or a URL of a known backend.
func (d *decoding) hasBackend(to string) bool {
	name := strings.TrimSuffix(scheme.FindString(location.Local(to)), "://")
	return slices.ContainsFunc(d.env.Backends, func(b stage.Backend) bool { return b.Scheme == name })
}

// recordBackend returns the backend of a table or topic URL, or nil.
func (d *decoding) recordBackend(url string) *stage.Backend {
	return d.backendOf(url, func(b stage.Backend) bool { return b.Capabilities != nil })
}

// backendOf returns the backend of a URL if it satisfies can, or nil.
func (d *decoding) backendOf(url string, can func(stage.Backend) bool) *stage.Backend {
	name, _, ok := strings.Cut(url, "://")
	for i, b := range d.env.Backends {
		if ok && can(b) && (b.Scheme == name || slices.Contains(b.Aliases, name)) {
			return &d.env.Backends[i]
		}
	}
	return nil
}

// forbid reports each of the keys that is set.
func (s *section) forbid(names []string, why any) {
	for _, name := range names {
		if s.values[name] != nil {
			s.value(name) // so that it is not also reported as unknown
			s.problem(name, "%s", why)
		}
	}
}

// checkRecordInput reports a record sink that cannot take the source's records.
func (s *sink) checkRecordInput(from sourceFormat) {
	switch lines := s.records.Records.Lines; {
	case s.records.To == "":
	case lines && from.typed:
		s.problem("to", "takes unparsed lines, but the source, its declared columns or another sink requires parsing; send JSON values instead")
	case !lines && from.name == copied:
		s.problem("to", "needs columns, which the source format lines does not have; set the source's real format, or for Kafka, sinks.0.kafka.value=raw")
	}
}

// serialSinks applies the limits of tables, topics and file_name on parallelism and checkpoints. An explicit
// commit mode or --overwrite may override a job's for one run, so the job's checkpoint settings are then ignored.
func (d *decoding) serialSinks(p *plan.Plan, checkpoint *section, explicitCommit bool) {
	if p.File() {
		return // oneUnit has done it
	}
	if p.Named() {
		d.checkNamedSinks(p, checkpoint)
	}

	if p.Serial() {
		if p.Subtasks > 1 && !p.Named() {
			d.warn("subtasks", "has no effect, because one connection loads the rows in order; remove it (workers still parse and encode in parallel)")
		}
		p.Subtasks = 1
	}

	if p.SingleUnit() {
		if !explicitCommit && !p.Named() && !d.redoesTables(p) {
			checkpoint.forbid([]string{"bytes", "rows", "interval"}, advice.Textf("has no effect, because the table is loaded in one transaction; remove it, or set %s", advice.Value("commit", "checkpoint")))
		}
		p.Checkpoint = plan.Checkpoint{}
	}
}

// withoutRoute removes those parameters from a sink's URL, as it is written, that do not identify it.
func withoutRoute(written string, s *plan.Sink) string {
	route, _ := url.ParseQuery(s.Route) // the backend has encoded it
	at := strings.LastIndexByte(written, '?')
	if len(route) == 0 || at < 0 {
		return written
	}

	kept := slices.DeleteFunc(strings.Split(written[at+1:], "&"), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return route.Has(name) && !strings.Contains(s.To, name+"=")
	})
	return strings.TrimSuffix(written[:at+1]+strings.Join(kept, "&"), "?")
}
