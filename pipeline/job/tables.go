package job

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// A job with source.tables is decoded like that of one table, once as it stands and once for each entry
// of tables. Each result becomes a rule of the plan, and the sinks of the first become its roots.

// anyTable stands for the name of a table while a backend checks the other options.
const anyTable = "clinkctl_any"

var tableInURL = regexp.MustCompile(`[?&]table=|\{table\}|\{schema\}`)

// tablePatterns reads a list of patterns, which may be written as one text with commas.
func (s *section) tablePatterns(name string) (texts []string) {
	v := s.value(name, setting.Texts, setting.Text)
	if v == nil {
		return nil
	}

	lists, err := decode.Strings(v)
	for _, list := range lists {
		for _, text := range tablename.Split(list) {
			filled := s.d.fillName(s.at(name), text)
			s.d.expanded.add(filled, text)
			s.d.noteKey(filled, text)
			texts = append(texts, filled)
		}
	}

	if err == nil {
		_, err = tablename.ParseAll(texts)
	}
	if err != nil {
		s.problem(name, "%v", err)
	} else if len(texts) == 0 {
		s.problem(name, "is empty; list patterns such as public.*")
	}
	return texts
}

// onTableError reads on_table_error.
func (d *decoding) onTableError(top *section, p *plan.Plan) {
	p.PostponeTables = top.choice("on_table_error", "fail", "postpone") == "postpone"
	switch {
	case !p.PostponeTables:
	case !d.many:
		top.problem("on_table_error", "applies only to a job of many tables; remove it, or use %s", advice.Key("source.tables"))
	case !p.Follow:
		top.problem("on_table_error", "postpone needs %s, so that a table can catch up", advice.Value("on_schema_change", "follow"))
	}
}

// checkTableSet makes out, which has the place of any table, the sink of a rule.
func (d *decoding) checkTableSet(s *section, backend *stage.Backend, out *plan.Sink, template string) {
	if !slices.Contains(plan.VariablesOf(template), plan.VarTable) {
		s.problem("table", "would be the destination of every table; put {table} in it, as in shop.{table}")
		return
	}
	for _, name := range plan.VariablesOf(template) {
		if !plan.IsTableVariable(name) && !d.env.Loose {
			s.problem("table", "cannot use {%s}; available variables: {schema}, {table}, {key}, {job} and those of --var", name)
			return
		}
	}

	// The template is tried on an example table, which also shows the capabilities of every real one.
	root, err := backend.TableSets.Root(out.Place(), template)
	example := *out
	example.Under = root.To
	if err == nil {
		example, err = tableset.Member(*backend, example, template, stage.SourceTable{Schema: "s", Name: "t", PrimaryKey: []string{tableset.SourceKey}})
	}
	if err == nil {
		out.Tables = template
		out.Records = example.Records
	} else if !d.env.Loose {
		s.problem("table", "%v", err)
	}
}

// manyTables turns the plan of a single table into that of all, with the given rules before its own.
func (d *decoding) manyTables(top *section, p *plan.Plan, rules []plan.Plan, matches [][]string) {
	p.Subtasks = subtasks(top, plan.DefaultTableSubtasks)

	// The job's own settings are the last rule, which applies to all remaining tables.
	rules = append(rules, *p)
	matches = append(matches, nil)
	incremental := false
	for i, one := range rules {
		rule := plan.RuleOf(one)
		rule.Match = matches[i]
		incremental = incremental || rule.Cursor != nil
		for j := range rule.Sinks {
			mirrorManifests(&rule.Sinks[j])
		}

		p.Rules = append(p.Rules, rule)
		p.Source.SampleRows = max(p.Source.SampleRows, one.Source.SampleRows)
		p.Source.Params = merged(p.Source.Params, one.Source.Params)
		maps.Copy(p.Identity.Variables, one.Identity.Variables)
	}

	// The plan's own sinks become the roots, which hold the commit records.
	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.RowSinks() {
		p.Sinks[i] = d.root(sinkPath(i), s)
		if s.Records != nil {
			for _, rule := range p.Rules {
				rule.Sinks[i].To = p.Sinks[i].To // the template in place of anyTable
			}
		}
		for j, o := range p.Sinks[:i] {
			if s.Records == nil && o.To != "" && o.To == p.Sinks[i].To {
				d.problem(sinkPath(i), "has the same directory before {table} as %s, %s; give each its own", sinkPath(j), o.To)
			}
		}
	}

	// The settings of single tables are now in the rules.
	p.Columns = nil
	p.Selected = nil
	p.Types = nil
	p.Infer = false
	p.Where = ""
	p.Select = ""
	p.Source.Cursor = nil
	p.Checkpoint = plan.Checkpoint{}
	if incremental {
		p.Incremental = &plan.Incremental{}
	} else if !p.CapturesChanges() {
		p.Incremental = nil
	}

	p.Identity.Filter = p.FilterDigest()
	maps.DeleteFunc(p.Identity.Variables, func(name, _ string) bool { return plan.IsTableVariable(name) })
	maps.DeleteFunc(p.Templates, func(field, _ string) bool { return strings.HasPrefix(field, "sinks.") })
}

func merged(a, b map[string]string) map[string]string {
	if len(b) == 0 {
		return a
	}
	a = maps.Collect(maps.All(a))
	maps.Copy(a, b)
	return a
}

// cutTables divides a path before its first segment with a table variable.
func cutTables(to string) (root, rest string) {
	segments := strings.Split(to, "/")
	i := slices.IndexFunc(segments, func(s string) bool { return slices.ContainsFunc(plan.VariablesOf(s), plan.IsTableVariable) })
	if i < 0 {
		return to, ""
	}
	return cmp.Or(strings.Join(segments[:i], "/"), "/"), strings.Join(segments[i:], "/")
}

// mirrorManifests gives each table's directory its own below manifest_to.
func mirrorManifests(s *plan.Sink) {
	if s.ManifestTo == nil {
		return
	}
	_, rest := cutTables(s.To)
	if s.File {
		rest = path.Dir(rest)
	}
	s.ManifestTo = new(*s.ManifestTo)
	s.ManifestTo.To = strings.TrimSuffix(s.ManifestTo.To+"/"+rest, "/.")
}

// root returns the root of a rule's sink.
func (d *decoding) root(at string, s plan.Sink) plan.Sink {
	if s.Records != nil {
		backend := d.recordBackend(s.URL)
		if s.Tables == "" { // that has been reported, unless the job is read loosely
			return s
		}
		place, _ := backend.TableSets.Root(s.Place(), s.Tables) // checkTableSet has tried it
		return plan.Sink{To: place.To, Reach: place.Reach, Shape: place.Shape, Records: &stage.Capabilities{}, Tables: s.Tables,
			Staging: s.Staging, URL: s.URL, URLEnv: s.URLEnv, Route: s.Route}
	}

	root := plan.Sink{Format: s.Format, Ext: s.Ext, Reach: s.Reach, Shape: s.Shape, ManifestTo: s.ManifestTo, Staging: s.Staging, PGP: s.PGP}
	root.To, _ = cutTables(s.To)
	root.Template, root.Tables = cutTables(cmp.Or(s.Template, s.To))
	if root.Template == root.To {
		root.Template = ""
	}

	switch names := plan.VariablesOf(root.Tables); {
	case s.To == "":
	case !slices.Contains(names, plan.VarTable):
		d.problem(at, "would be the destination of every table; put {table} in it, as in out/{table}/")
	case strings.HasSuffix(root.To, ":/"):
		d.problem(at, "has a table variable in its bucket or host; all tables need one place for their commit record")
	}

	// A marker announces one export, so the root needs a directory of the export's own, or the tables' files.
	hasOwnDirectory := root.Template != "" || len(plan.VariablesOf(root.To)) > 0
	holdsFiles := s.File && !strings.Contains(root.Tables, "/")
	if hasOwnDirectory || holdsFiles {
		root.Marker = s.Marker
	}
	return root
}

// A tableKey is a setting that an entry of tables can override.
type tableKey struct {
	name  string
	in    string // the section that it belongs to otherwise: "", "source" or "sinks"
	takes []setting.Kind
}

var (
	oneText       = []setting.Kind{setting.Text}
	oneOrMore     = []setting.Kind{setting.Texts, setting.Text}
	tableSettings = []tableKey{
		{"columns", "source", []setting.Kind{setting.Text, setting.List}}, {"types", "source", oneOrMore},
		{"where", "", oneText}, {"select", "", oneText}, {checksKey, "", oneOrMore},
		{"cursor", "", oneText}, {"lag", "", lagKinds}, {"cursor_zone", "", oneText}, {"start_from", "", oneText},
		{"partition_by", "sinks", oneOrMore}, {"mode", "sinks", oneText}, {"primary_key", "sinks", oneOrMore},
		{"delete_missing", "sinks", []setting.Kind{setting.Truth}}, {"version_column", "sinks", oneText}, {"replace_where", "sinks", oneText},
	}
)

// tableEntries reads the list tables.
func (d *decoding) tableEntries(top *section) (entries []*section, matches [][]string) {
	v := top.value("tables", setting.List)
	list, ok := v.([]any)
	switch {
	case v != nil && !d.many:
		top.problem("tables", "holds the settings of single tables, and requires %s", advice.Key("source.tables"))
	case v != nil && !ok:
		top.problem("tables", "%v; for example:\n  tables:\n    - {match: public.orders, partition_by: region}", decode.Mismatch("a list", v))
	}

	for i, x := range list {
		s := d.sectionOf(fmt.Sprintf("tables.%d", i), x)
		matches = append(matches, s.tablePatterns("match"))
		if s.values["match"] == nil && !s.broken {
			s.problem("match", "is missing; name the tables that the entry applies to")
		}
		for _, k := range tableSettings {
			s.value(k.name, k.takes...)
		}
		s.close()
		entries = append(entries, s)
	}
	return entries, matches
}
