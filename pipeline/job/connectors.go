package job

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/envlocation"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// Database, pipe and command sources. URLs and commands may hold secrets, so no problem quotes them.

var (
	descriptor = regexp.MustCompile(`^/(?:dev|proc/self)/fd/\d+$`)
	plainValue = regexp.MustCompile(`^[\pL\pN_-]*$`)
)

const skipWorkTablesKey = "skip_work_tables"

// databaseOutput is the default output format of a database source.
const databaseOutput = "parquet"

// connector decodes a source that is not a set of files. It reports whether at is such a source,
// even an invalid one, and whether it is a database.
func (d *decoding) connector(s *section, p *plan.Plan, at string) (handled, database bool) {
	p.Source.Table = s.text("table", "")
	p.Source.Query = s.text("query", "")
	p.Source.Tables = s.tablePatterns("tables")
	p.Source.ExcludeTables = s.tablePatterns("exclude_tables")
	p.Source.SkipWorkTables = s.truth(skipWorkTablesKey)
	if !d.many {
		s.forbid([]string{"exclude_tables", skipWorkTablesKey}, advice.Textf("requires %s", advice.Key("source.tables")))
	}

	selects := s.values["table"] != nil || s.values["query"] != nil || d.many
	switch {
	case s.value("command", setting.Text, setting.Texts) != nil:
		if at != "" || selects {
			s.problem("command", "cannot be combined with %s, %s or %s; choose one source", advice.Key("source.path"), advice.Key("source.table"), advice.Key("source.query"))
		}
		d.command(s, p)
		return true, false
	case at == "":
		return false, selects
	case d.sourceRecipe(at) != "":
		s.problem("path", "%s", d.sourceRecipe(at))
		return true, true
	case selects || d.env.IsDatabase(at) || d.misspelledURL(at):
		d.database(s, p, at)
		return true, true
	}
	return d.inheritedPipe(p, at), false
}

// IsDatabase reports whether a value of source.path selects a database.
func (e Env) IsDatabase(path string) bool {
	return envlocation.Reference.MatchString(e.fileLocation(path)) || e.connectorFor(path) != nil
}

// connectorFor returns the connector for a URL's scheme, or nil.
func (e Env) connectorFor(url string) *source.Connector {
	name, _, ok := strings.Cut(url, ":")
	for i, c := range e.Connectors {
		if ok && slices.Contains(c.Schemes, name) {
			return &e.Connectors[i]
		}
	}
	return nil
}

// connectorNamed returns the connector with a name, or nil.
func (e Env) connectorNamed(name string) *source.Connector {
	i := slices.IndexFunc(e.Connectors, func(c source.Connector) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &e.Connectors[i]
}

// setConnector gives a source a connector that no URL selects. If the program lacks that connector,
// opening the source reports it.
func (d *decoding) setConnector(src *plan.Source, name string) {
	var declared *plan.Capabilities
	if c := d.env.connectorNamed(name); c != nil {
		declared = c.Capabilities
	}
	*src = src.WithConnector(name, declared)
}

// misspelledURL reports whether at holds a password but names neither a backend nor local files.
func (d *decoding) misspelledURL(at string) bool {
	if m := scheme.FindStringSubmatch(at); m != nil {
		known := slices.ContainsFunc(d.env.Backends, func(b stage.Backend) bool { return b.Scheme == m[1] })
		return !known && strings.ContainsAny(at, "@=")
	}

	if !location.NotPath(plan.ExpandRun(at, d.next)) || !strings.ContainsAny(at, "@=") || d.fileKind(at) != "" {
		return false
	}
	_, err := d.env.Stat(d.absolute(at))
	return err != nil
}

// databaseSchemes lists the URL prefixes of the database connectors.
func (d *decoding) databaseSchemes() (names []string) {
	for _, c := range d.env.Connectors {
		for _, name := range c.Schemes {
			names = append(names, name+"://")
		}
	}
	return names
}

// database decodes a source that is a database. at is its URL, or env:NAME.
func (d *decoding) database(s *section, p *plan.Plan, at string) {
	src := &p.Source
	subject := "is"
	if m := envlocation.Reference.FindStringSubmatch(at); m != nil {
		at = ""
		if d.env.Getenv != nil {
			at = strings.TrimSpace(d.env.Getenv(m[1]))
		}
		if at == "" {
			if !d.env.Loose { // recovery never connects
				s.problem("path", "the environment variable %s is not set; set it to %s", m[1], envLocations)
			}
			return
		}
		src.URLEnv = m[1]
		subject = "the value of " + m[1] + " is"
	}

	c := d.env.connectorFor(at)
	selectsRows := d.oneTable || d.many || src.Query != ""
	if c == nil && src.URLEnv != "" && !selectsRows {
		s.problem("path", "%s not %s", subject, envLocations)
		return
	}
	if c == nil {
		s.problem("path", "%s not a supported database URL; it must start with one of %s", subject, strings.Join(d.databaseSchemes(), ", "))
		return
	}

	d.checkRowSelection(s)

	*src = src.WithConnector(c.Name, c.Capabilities)
	src.URL = d.fillName(s.at("path"), at)
	var err error
	src.Path, err = c.Resolve(src.URL, d.cwd)
	if err != nil && !d.env.Loose {
		s.problem("path", "%v", err)
	}
	d.describeURL(s.at("path"), src.URL, c.ParseURL)

	// The job is identified by its source as written, with the variables in place, so that it is the same
	// job for every key.
	masked, _ := template.MaskKeyFormats(at)
	written, _ := c.Resolve(masked, d.cwd) // fails if a variable is in the host name
	d.identify(p, cmp.Or(src.Table, "query"), cmp.Or(written, src.Path), src.Table, src.Query)
	if d.many {
		d.identify(p, "tables", cmp.Or(written, src.Path), d.expanded.written(src.Tables), d.expanded.written(src.ExcludeTables))
	}

	table := d.fillName(s.at("table"), src.Table)
	d.expanded.addURL(src.Path, at, d.own)
	d.expanded.add(table, src.Table)
	d.noteKey(table, src.Table)
	d.noteKey(src.Path, written)
	src.Table = table

	d.queryParams(src)
	d.warnUnexpanded(s.at("table"), table, template.InName)
	d.warnUnexpanded(s.at("query"), src.Query, template.InValue)
}

// checkRowSelection requires exactly one of table, tables and query in the source of a database.
func (d *decoding) checkRowSelection(s *section) {
	hasTable := s.values["table"] != nil
	hasQuery := s.values["query"] != nil

	switch {
	case d.many && (hasTable || hasQuery):
		s.problem("tables", "cannot be combined with %s or %s; choose one", advice.Key("source.table"), advice.Key("source.query"))
	case d.many:
	case hasTable && hasQuery:
		s.problem("query", "cannot be combined with %s; choose one", advice.Key("source.table"))
	case !hasTable && !hasQuery:
		s.problem("path", "is a database; select the rows with %s, %s or %s", advice.Key("source.table"), advice.Key("source.tables"), advice.Key("source.query"))
	}
}

// describeURL applies a connector's parser, which may be nil, and passes on its warnings.
func (d *decoding) describeURL(at, url string, parse func(string) (stage.Server, error)) (server stage.Server) {
	if parse == nil {
		return server
	}
	server, _ = parse(url) // the caller reports an invalid URL
	if d.env.Warn == nil {
		return server
	}

	if template.HasShellVariable(url) {
		d.warn(at, "$ is not expanded in a URL; put the whole URL in a variable and use env:NAME, or write a literal $ as %%24")
	} else {
		d.warnUnexpanded(at, url, template.InValue)
	}

	for _, w := range server.Warnings {
		d.env.Warn(at + ": " + w.String())
	}
	return server
}

// queryParams records the user-defined variables of a query. The connector reports unknown ones,
// because only it can tell them from braces in SQL literals.
func (d *decoding) queryParams(src *plan.Source) {
	names := plan.VariablesOf(src.Query)
	src.Params = maps.Clone(d.own)
	maps.DeleteFunc(src.Params, func(name, _ string) bool { return !slices.Contains(names, name) })
}

// fillName expands the key, {job} and user-defined variables in a URL or table name. Values cannot
// contain punctuation, which would change how the result is parsed. Other braces are kept.
func (d *decoding) fillName(at, text string) string {
	return plan.Expand(text, func(name string) string {
		if !template.IsKey(name) && name != plan.VarJob && d.own[name] == "" {
			return ""
		}
		value, _ := d.stands(at, name)
		if !plainValue.MatchString(value) {
			d.problem(at, "{%s} is %q; here it may contain only letters, digits, _ and -", name, value)
		}
		return value
	})
}

// commandArguments reads source.command, which is a list of arguments or a script for bash.
func (d *decoding) commandArguments(s *section) []string {
	var argv []string
	switch v := s.values["command"].(type) {
	case []any:
		for i, x := range v {
			at := fmt.Sprintf("command.%d", i)
			arg, ok := x.(string)
			if !ok {
				arg = d.where(s.at(at)).Text
				if arg == "" {
					s.problem(at, "must be a string; put it in quotes")
				}
			}
			argv = append(argv, arg)
		}
		if len(v) == 0 || v[0] == "" {
			s.problem("command", "is empty; list the program and its arguments")
		}
	case map[string]any:
		s.problem("command", "must be a string or a list of strings; put it in quotes")
	default:
		script := s.text("command", "")
		if script != "" && strings.TrimSpace(script) == "" {
			s.problem("command", "is empty")
		}
		argv = []string{"bash", "-o", "pipefail", "-c", script}
	}
	return argv
}

// checkCommandVariables reports the job's variables in a command's text, where they are not expanded.
func (d *decoding) checkCommandVariables(s *section, text string) {
	withoutShellVariables := strings.ReplaceAll(text, "${", "")
	d.warnUnexpanded(s.at("command"), withoutShellVariables, template.InCommand)

	for _, name := range plan.VariablesOf(withoutShellVariables) {
		if template.IsKeyFormatInCode(name) { // not an error, because it may be meant for the program
			d.warn(s.at("command"), `{%s} is not expanded in a command; format the environment variable "$CLINKCTL_VAR_KEY" instead`, name)
		}

		if strings.HasPrefix(name, plan.VarDate+":%") {
			name = plan.VarDate
		}
		if d.own[name] != "" || slices.Contains(runVariables, name) {
			s.problem("command", `{%s} is not expanded in a command; use the environment variable "$CLINKCTL_VAR_%s", or write { %[1]s } if the braces are meant for the program`,
				name, strings.ToUpper(name))
		}
	}
}

// command decodes a source that is the output of a program.
func (d *decoding) command(s *section, p *plan.Plan) {
	argv := d.commandArguments(s)
	text := strings.Join(argv, "\x00")
	d.checkCommandVariables(s, text)

	sum := sha256.Sum256([]byte(text))
	d.setConnector(&p.Source, plan.ConnectorCommand)
	p.Source.Command = argv
	p.Source.Params = d.own
	p.Source.Path = fmt.Sprintf("command:%x", sum[:4]) // short, so that it reveals little about a secret
	d.identify(p, "command", p.Source.Path)
}

// inheritedPipe decodes standard input or a process substitution. The descriptor's number depends
// on the shell, so it is not part of the job.
func (d *decoding) inheritedPipe(p *plan.Plan, at string) bool {
	name, url := "pipe", at
	switch {
	case at == "-" || at == "/dev/stdin" || at == "/dev/fd/0":
		name, url = "stdin", "-"
	case !descriptor.MatchString(at):
		return false
	}

	if info, err := d.env.Stat(at); at != "-" && err == nil && info.Regular {
		return false // redirected from a file, which can be resumed
	}

	d.setConnector(&p.Source, plan.ConnectorPipe)
	p.Source.Path = name
	p.Source.URL = url
	d.identify(p, name, name)
	return true
}

// namedPipe selects the pipe connector if the source's path is a special file.
func (d *decoding) namedPipe(src *plan.Source) {
	if !path.IsAbs(src.Path) {
		return
	}
	if info, err := d.env.Stat(plan.ExpandRun(src.Path, d.next)); err == nil && !info.Dir && !info.Regular {
		d.setConnector(src, plan.ConnectorPipe)
	}
}

// identify sets the plan's origin and the stem of its default name.
func (d *decoding) identify(p *plan.Plan, stem string, parts ...string) {
	d.stem = stem
	p.Origin = originOf(parts...)
}

func originOf(parts ...string) string { return runstate.DigestOf(fmt.Appendf(nil, "%q", parts)) }

// databaseColumns finishes the source section of a database, which has types but no format.
func (d *decoding) databaseColumns(s *section, p *plan.Plan, from sourceFormat) sourceFormat {
	from.name = ""
	from.typed = true
	from.database = true
	if p.Source.Connector == "" && p.Source.Table == "" && p.Source.Query == "" && !d.many {
		return from // such as an unset env:NAME, which may stand for files
	}

	for _, name := range append(d.kindNames(), "format", "compression") {
		s.redirectToOutput(name)
	}
	if s.value("encoding") != nil {
		s.problem("encoding", "does not apply to a database; for text that is not valid UTF-8, declare the column as binary or convert it in a query")
	}

	if from.declared {
		d.projection(s.at("columns"), p, from)
	}
	d.checkTypes(s, p, from)
	s.close()
	return from
}

// dialectOptions mean the same for reading and for writing.
var dialectOptions = []string{"delimiter", "quote", "header", "null", "compression"}

// redirectToOutput reports a setting of files in a database source, and names the destination's.
func (s *section) redirectToOutput(name string) {
	const text = "does not apply to a database; for the output, %s"
	switch v := s.value(name).(type) {
	case nil:
	case map[string]any:
		for _, option := range slices.Sorted(maps.Keys(v)) {
			if !slices.Contains(dialectOptions, option) {
				s.problem(name+"."+option, "does not apply to a database; remove it")
				continue
			}
			value, _ := json.Marshal(v[option]) // only for the message
			s.problem(name+"."+option, text, advice.Option(name, "%s: %s", option, value).OfSink().Set())
		}
	default:
		s.problem(name, text, advice.Textf("set %s", advice.Key("sinks.0."+name)))
	}
}

// rowCounts decodes the guards on the number of rows.
func (d *decoding) rowCounts(top *section, p *plan.Plan) {
	expected := top.whole("expect_rows", 0, 0, maxWhole)
	p.MinRows = top.whole("min_rows", 0, 0, maxWhole)
	if top.values["expect_rows"] == nil {
		return
	}
	p.ExpectRows = &expected
	if p.MinRows > expected {
		top.problem("min_rows", "is greater than %s, so no export can succeed", advice.Key("expect_rows"))
	}
}
