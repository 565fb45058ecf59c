package job

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/envlocation"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// role is how a job uses a table.
type role string

const (
	asSource role = "source"
	asSink   role = "sink"
	asUnused role = ""
)

// sqlConnector is what a value of the connector option selects.
type sqlConnector struct {
	backend       *stage.Backend // nil if the path selects it, or if there is none
	format        string
	schemes       []string // that the path may have; "" is a local path
	reads, writes bool
	database      bool
}

// connectors derives the values of the connector option from the registry.
func (b *binder) connectors() map[string]sqlConnector {
	all := map[string]sqlConnector{}
	files := sqlConnector{reads: true, writes: true}
	for _, backend := range b.env.Backends {
		c := sqlConnector{backend: &backend, schemes: append([]string{backend.Scheme}, backend.Aliases...), reads: backend.Store != nil, writes: true}
		all[backend.Name] = c
		if backend.Capabilities != nil {
			continue
		}
		files.schemes = append(files.schemes, c.schemes...)
		for _, k := range b.env.Kinds {
			c.format = k.Name
			all[backend.Name+"_"+k.Name] = c
		}
	}

	// These accept any backend of files, which the path then selects.
	all["file"], all["filesystem"] = files, files
	for _, k := range b.env.Kinds {
		files.format = k.Name
		all[k.Name] = files
	}

	for _, source := range b.env.Connectors {
		if source.Name != plan.ConnectorDuckDB {
			c := all[source.Name]
			c.reads = true
			c.database = len(source.Schemes) > 0
			c.schemes = append(c.schemes, source.Schemes...)
			all[source.Name] = c
		}
	}
	return all
}

// location returns the option path, or its alias url.
func (t *sqlTable) location() sqlparse.Name {
	if url := t.option("url"); url.Text != "" {
		return url
	}
	return t.option("path")
}

// connector resolves a table's connector, and reports whether it exists for the role.
func (b *binder) connector(t *sqlTable, as role) (sqlConnector, bool) {
	all := b.connectors()
	name := t.option("connector")
	c, ok := all[name.Text]
	switch {
	case name.Text == "":
		b.fail(name.Pos, "table %s has no connector; add WITH (connector='file', path='...')", t.Text)
	case !ok:
		hasFormatSuffix := func(n string) bool { return all[n].backend != nil && all[n].format != "" }
		b.unknown("connector", name, slices.DeleteFunc(slices.Collect(maps.Keys(all)), hasFormatSuffix))
	case as == asSource && !c.reads, as == asSink && !c.writes:
		b.fail(name.Pos, "connector '%s' cannot be a %s; see clinkctl backends", name.Text, as)
	default:
		return c, true
	}
	return c, false
}

// checkLocation reports whether a table's path suits its connector, and completes c from it.
func (b *binder) checkLocation(t *sqlTable, c *sqlConnector) bool {
	name := t.option("connector").Text
	at := t.location()
	if name == plan.ConnectorCommand && t.option("command").Text == "" {
		b.fail(t.Pos, "table %s has no command; add command='...'", t.Text)
		return false
	}
	if c.schemes == nil {
		return true
	}

	if m := envlocation.Reference.FindStringSubmatch(at.Text); m != nil && b.env.Getenv != nil {
		at.Text = strings.TrimSpace(b.env.Getenv(m[1]))
		if at.Text == "" {
			return true // Decode reports it
		}
	}

	url, _, _ := location.Azure(location.Local(at.Text))
	given := strings.TrimSuffix(scheme.FindString(url), "://")
	if b.env.IsDatabase(at.Text) {
		given, _, _ = strings.Cut(at.Text, ":")
	}
	for _, backend := range b.env.Backends {
		if c.backend == nil && (backend.Scheme == given || slices.Contains(backend.Aliases, given)) {
			c.backend = &backend
		}
	}

	switch {
	case at.Text == "":
		b.fail(at.Pos, "table %s has no path; add path='%s...'", t.Text, strings.TrimPrefix(c.schemes[0]+"://", "://"))
	case slices.Contains(c.schemes, given):
		return true
	case c.schemes[0] == "":
		b.fail(at.Pos, "connector '%s' is for files and cannot use %s://; change the connector", name, given)
	default:
		b.fail(at.Pos, "connector '%s' needs a path that starts with %s://", name, c.schemes[0])
	}
	return false
}

// formatOf returns the format that a table names, and the one that it will have.
func (b *binder) formatOf(t *sqlTable, c sqlConnector, as role) (named, effective string) {
	given := t.option("format")
	holdsRecords := c.backend != nil && c.backend.Capabilities != nil
	if c.database || holdsRecords {
		return strings.TrimPrefix(given.Text, "json"), "" // records are JSON anyway, if they have a format
	}

	if given.Text == "json" && !slices.ContainsFunc(b.env.Kinds, func(k format.Kind) bool { return k.Name == "json" }) {
		given.Text = "ndjson"
	}
	named = cmp.Or(c.format, given.Text)
	if given.Text != "" && given.Text != named {
		b.fail(given.Pos, "format='%s' contradicts connector='%s'; remove it, or use connector='file'", given.Text, t.option("connector").Text)
	}

	// Without a named format, the extension decides. Failing that, a sink has the source's format.
	if as != asSource {
		effective = b.format
	}
	plain, _ := format.CutCompression(b.env.fileLocation(t.location().Text))
	for _, k := range b.env.Kinds {
		usable := as == asSource || k.Name != textinput.Workbook
		if usable && slices.Contains(k.Exts, strings.ToLower(strings.TrimPrefix(path.Ext(plain), "."))) {
			effective = k.Name
		}
	}
	if v, isVariant := variantNamed(named); isVariant {
		return named, v.base // whose options it has
	}
	return named, cmp.Or(named, effective)
}

func isSection(k setting.Key) bool {
	return slices.ContainsFunc(k.Takes, func(t setting.Kind) bool { return t == setting.Mapping || t == setting.Named || t == setting.List })
}

// optionKeys maps the options that a table accepts to their settings. Those that the binder
// interprets itself have no Path.
func (b *binder) optionKeys(c sqlConnector, formatName string, as role) map[string]setting.Key {
	keys := map[string]setting.Key{}
	add := func(section string, options []setting.Key) {
		for i, k := range setting.Below(section, options) {
			keys[options[i].Path] = k
			keys[k.Path] = k
		}
	}

	// Options of the backend and the format may be written with or without their section's name.
	readsDatabase := c.database && as == asSource
	if c.backend != nil && !readsDatabase {
		for _, storage := range b.env.Backends {
			if slices.Contains(c.backend.SinkKeys, storage.Name) {
				for _, k := range setting.Below(storage.Name, storage.Options) {
					keys[k.Path] = k // only with the prefix, since several backends share names
				}
			}
		}
		add(c.backend.Name, c.backend.Options)
	}
	for _, k := range b.env.Kinds {
		if k.Name == formatName {
			add(k.Name, k.Options())
		}
	}

	// A table also takes the plain settings of a source or a sink.
	for _, k := range b.keys {
		if k.Path == "sinks.0.compression" {
			continue // in SQL, the name is the option of the format or backend itself
		}
		for prefix, excluded := range map[string]role{"source.": asSink, "sinks.0.": asSource} {
			name, inSection := strings.CutPrefix(k.Path, prefix)
			isScalar := !isSection(k) && !strings.Contains(name, ".")
			if inSection && isScalar && as != excluded {
				k.Path = name
				keys[name] = k
			}
		}
	}

	if as != asSource {
		keys["path"] = keys["to"]
		keys["delivery_guarantee"] = setting.Key{}
		keys["commit_group"] = setting.Key{}
		delete(keys, "to")
	}
	keys["url"] = keys["path"]
	keys["connector"] = setting.Key{}
	keys["format"] = setting.Key{}
	keys["primary_key"] = setting.Key{}
	return keys
}

// options translates a table's options into the section at a path.
func (b *binder) options(t *sqlTable, at string, as role) (map[string]any, sqlConnector) {
	values := map[string]any{}
	b.places[at] = b.place(t.Pos)
	b.labels[at] = t.Text

	c, ok := b.connector(t, as)
	if !ok || !b.checkLocation(t, &c) {
		b.muted = append(b.muted, at)
	}
	if !ok {
		return values, c
	}

	named, effective := b.formatOf(t, c, as)
	if named == "" && as == asSink && effective == databaseOutput && b.query == nil { // Decode would take the source's
		named = effective
	}
	if named != "" {
		values["format"] = named
		b.places[at+".format"] = b.place(t.option("format").Pos)
	}
	if as == asSource {
		b.format = cmp.Or(effective, databaseOutput)
	}

	keys := b.optionKeys(c, effective, as)
	for _, o := range t.Options {
		if k, ok := keys[o.Text]; !ok {
			// Suggestions have a prefix, as in csv.header, only if the unknown option has one.
			candidates := slices.DeleteFunc(slices.Collect(maps.Keys(keys)), func(name string) bool {
				return strings.Contains(name, ".") != strings.Contains(o.Text, ".")
			})
			b.unknown(strings.TrimSpace(string(as)+" option"), o.Name, candidates)
		} else if k.Path != "" {
			b.put(values, at+".", k, o)
		}
	}

	if c.database && values["table"] == nil && values["query"] == nil {
		values["table"] = t.Text
	}
	return values, c
}

// put stores an option in a section, with the type that YAML would give it.
func (b *binder) put(values map[string]any, prefix string, k setting.Key, o sqlparse.Option) {
	name := k.Path
	if section, rest, ok := strings.Cut(name, "."); ok {
		inner, ok := values[section].(map[string]any)
		if !ok {
			inner = map[string]any{}
			values[section] = inner
			b.places[prefix+section] = b.place(o.Pos)
		}
		values = inner
		name = rest
	}

	if values[name] != nil {
		b.fail(o.Pos, "%s is already set under another name; remove one", o.Text)
	}
	values[name] = typedValue(k, o.Value)
	b.places[prefix+k.Path] = b.place(o.Pos)
}

// typedValue converts an option's text to the boolean, number or list that its setting takes.
func typedValue(k setting.Key, value any) any {
	text, ok := value.(string)
	takes := func(kind setting.Kind) bool { return ok && slices.Contains(k.Takes, kind) }

	if truth, err := decode.Bool(strings.ToLower(text)); err == nil && takes(setting.Truth) {
		return truth
	}
	if n, err := strconv.Atoi(text); err == nil && (takes(setting.Whole) || takes(setting.Size)) {
		return n
	}

	takesList := takes(setting.Texts) || takes(setting.Pairs)
	mayBeBoolean := takes(setting.Truth) && !strings.Contains(text, ",")
	if takes(setting.Text) || !takesList || mayBeBoolean {
		return value
	}

	var list []any
	for element := range strings.SplitSeq(text, ",") {
		list = append(list, strings.TrimSpace(element))
	}
	return list
}

// sourceSettings translates a table that the job reads into the section at a path.
func (b *binder) sourceSettings(t *sqlTable, at string) map[string]any {
	values, _ := b.options(t, at, asSource)
	if t.option("connector").Text == plan.ConnectorPipe && values["path"] == nil {
		values["path"] = "-"
	}
	return b.withColumns(values, at, t.Columns)
}

// withColumns adds the columns, if there are any, to the settings of a source.
func (b *binder) withColumns(values map[string]any, at string, columns []columnar.Column) map[string]any {
	if len(b.problems) > 0 {
		b.muted = append(b.muted, at+".columns")
	}
	var list []any
	for _, c := range columns {
		list = append(list, map[string]any{"name": c.Name, "type": c.Type.String(), "required": c.Required})
		values["columns"] = list
	}
	return values
}

// sinkSettings translates a table that the job writes into the section at a path.
func (b *binder) sinkSettings(t *sqlTable, at string) map[string]any {
	values, c := b.options(t, at, asSink)
	mode := t.option("mode")
	files := c.backend == nil || c.backend.Capabilities == nil
	if t.upserts() && len(t.key)+len(t.Keys) == 0 {
		b.fail(mode.Pos, "mode='upsert' needs a primary key; add PRIMARY KEY to table %s", t.Text)
	}

	switch {
	case files && (t.upserts() || mode.Text == "append"):
		delete(values, "mode")
		if t.upserts() && c.writes {
			b.fail(mode.Pos, "connector '%s' does not support mode='upsert'; see clinkctl backends", t.option("connector").Text)
		}
	case t.upserts() && t.key == nil:
		b.muted = append(b.muted, at+".mode")
	case t.upserts():
		var key []any
		for _, name := range t.key {
			key = append(key, name)
		}
		values["primary_key"] = key
		b.places[at+".primary_key"] = b.place(t.keyAt)
	}

	b.checkGuarantee(t, c, at)
	return values
}

// sqlGuarantees maps the values of delivery_guarantee. The long names are those of clink.
var sqlGuarantees = map[string]stage.Guarantee{
	"exactly_once": stage.ExactlyOnce, "exactly_once_atomic_publish": stage.ExactlyOnce, "exactly_once_two_phase_commit": stage.ExactlyOnce,
	"effectively_once": stage.EffectivelyOnce, "effectively_once_idempotent": stage.EffectivelyOnce, "at_least_once": stage.AtLeastOnce,
}

// checkGuarantee compares the guarantee that a sink asks for with its connector's.
func (b *binder) checkGuarantee(t *sqlTable, c sqlConnector, at string) {
	option := t.option("delivery_guarantee")
	name := t.option("connector").Text
	asked, known := sqlGuarantees[option.Text]
	exact := known && asked == stage.ExactlyOnce

	provided := stage.ExactlyOnce
	if c.backend != nil {
		provided = c.backend.InMode(t.option("mode").Text).Guarantee
	}

	switch {
	case option.Pos == t.Pos:
	case !known:
		b.unknown("delivery_guarantee", option, []string{"exactly_once", "effectively_once", "at_least_once"})
	case exact && t.upserts():
		b.fail(option.Pos, "delivery_guarantee='exactly_once' and mode='upsert' exclude each other; an upsert is 'effectively_once'")
	case !provided.Meets(asked):
		b.fail(option.Pos, "connector '%s' does not provide %s here; it provides %s", name, asked, provided)
	default: // the connector's options may still weaken it
		if b.guarantees == nil {
			b.guarantees = map[string]stage.Guarantee{}
		}
		b.guarantees[at] = asked
		if exact {
			b.exactlyOnce = b.place(option.Pos)
		}
	}

	b.weaker = b.weaker || !provided.Meets(stage.ExactlyOnce)
	if group := t.option("commit_group"); group.Text != "" && !exact {
		b.fail(group.Pos, "commit_group needs delivery_guarantee='exactly_once'; add that, or remove the option, since all sinks of a job commit together")
	}
}
