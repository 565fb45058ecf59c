package job

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/envlocation"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// mirror: true only adds settings before they are decoded. It leaves no trace in the plan, so the job is
// the same as one that spells them out.

const (
	mirrorKey           = "mirror"
	mirrorYieldAfter    = "5s"
	mirrorPostponeAfter = "1h"
)

// withMirrorDefaults returns the settings with those that mirror: true stands for, and records them. It
// supplies only what applies to the job's servers and to the settings that are given.
func (d *decoding) withMirrorDefaults(settings map[string]any) map[string]any {
	if on, _ := decode.Bool(settings[mirrorKey]); !on { // decoding reports an invalid value
		return settings
	}

	top := &section{d: d, values: maps.Clone(settings)}
	from := top.editable("source")
	server := d.mirrorSource(from)
	replaces := d.mirrorSinks(top, from, server)

	if top.values["cursor"] == nil && !replaces {
		top.supply("incremental", byChanges)
	}
	if top.values["incremental"] == byChanges && server.can.ReplicationSlots {
		top.supply("create_slot", true)
	}

	top.supply("on_schema_change", "follow")
	if top.values["on_schema_change"] == "follow" && from.values["tables"] != nil {
		top.supply("on_table_error", "postpone")
	}
	top.supply("yield_after", mirrorYieldAfter)

	if from.has("tables") {
		from.supply(skipWorkTablesKey, true)
	}
	if from.has("tables") && d.env.File == "" && !top.has("name") {
		top.supply("name", d.mirrorName(top, server))
	}

	if top.values["incremental"] == byChanges {
		top.supply("commit", "checkpoint")
	}
	if top.values["incremental"] == byChanges && top.values["on_table_error"] == "postpone" {
		top.supply("postpone_after", mirrorPostponeAfter)
	}
	if top.values["on_schema_change"] == "follow" && server.can.Definitions && d.createsOneDatabase(top) {
		top.supply(keepDefinitionsKey, true)
	}
	return top.values
}

// mirrorName returns the generated name of a mirror of all tables. A mirror that has it stays the same job,
// with the same replication slot, when its choice of tables changes.
func (d *decoding) mirrorName(top *section, server databaseAddress) string {
	whole := &section{d: d, values: without(top.values, "tables")}
	from := whole.editable("source")
	from.values["tables"] = server.allTables()
	delete(from.values, "exclude_tables")
	return d.fork(d.where).anyJob(whole.values).Plan.Name
}

// createsOneDatabase reports whether exactly one destination can keep the source's definitions, and the job
// creates its tables.
func (d *decoding) createsOneDatabase(top *section) bool {
	databases := slices.DeleteFunc(d.outlineSinks(top.values), func(s sinkOutline) bool { return !keepsDefinitions(s.backend) })
	if len(databases) != 1 {
		return false
	}

	creates, err := decode.Bool(databases[0].values["create_table"])
	return creates || err != nil // it is not set, or decoding reports it
}

// refuseMirror reports why the defaults do not fit the job, unless that is only read for its name and state.
func (d *decoding) refuseMirror(text string, args ...any) {
	if !d.env.Loose {
		d.problem(mirrorKey, text, args...)
	}
}

// databaseAddress is a database as its URL names it. It is zero if the URL is unset or invalid.
type databaseAddress struct {
	connector string
	can       plan.Capabilities
	address   string // see stage.Server
}

func addressOf(c *source.Connector, url string) databaseAddress {
	if c == nil {
		return databaseAddress{}
	}
	at := databaseAddress{connector: c.Name, can: c.Can()}
	if c.ParseURL != nil {
		server, _ := c.ParseURL(url) // decoding reports an invalid URL
		at.address = server.Address
	}
	return at
}

var databaseInAddress = regexp.MustCompile(`^[^?/]*/[^?]|[?&]dbname=`)

func (a databaseAddress) namesDatabase() bool { return databaseInAddress.MatchString(a.address) }

// needsDatabase reports whether the URL is valid, but lacks the database that MySQL has no default for.
func (a databaseAddress) needsDatabase() bool {
	return a.can.SchemasAreDatabases && a.address != "" && !a.namesDatabase()
}

// allTables returns the pattern for every table of the database.
func (a databaseAddress) allTables() string {
	if a.can.SchemasAreDatabases { // *.* would select other databases too
		return "*"
	}
	return "*.*"
}

// urlOf returns the text of a location, and whether that is the value of a variable.
func (d *decoding) urlOf(location any) (url string, fromEnv bool) {
	url, _ = location.(string)
	m := envlocation.Reference.FindStringSubmatch(url)
	if m == nil || d.env.Getenv == nil {
		return url, m != nil
	}
	return strings.TrimSpace(d.env.Getenv(m[1])), true
}

// mirrorSource selects every table of the source's database, and returns that.
func (d *decoding) mirrorSource(from *section) databaseAddress {
	url, fromEnv := d.urlOf(from.values["path"])
	server := addressOf(d.env.connectorFor(url), url)
	isMissing := from.values["path"] == nil && from.values["command"] == nil
	isUnknown := isMissing || fromEnv && server.connector == "" || d.sourceRecipe(url) != "" // which decoding reports

	switch {
	case !server.can.ChangeLog && !isUnknown:
		d.refuseMirror("needs the URL of a PostgreSQL, MySQL or MariaDB database in %s", advice.Key("source.path"))
	case from.values["query"] != nil:
		d.refuseMirror("copies tables, so it cannot be used with %s; remove that, and filter with where and select", advice.Key("source.query"))
	case from.values["table"] != nil || from.values["tables"] != nil:
	case server.needsDatabase():
		d.refuseMirror("needs a database in the source's URL, as in mysql://HOST/shop; add one, or set %s", advice.Key("source.tables"))
	default:
		from.supply("tables", server.allTables())
	}
	return server
}

// mirrorSinks makes a mirror of each destination that can be one. It reports whether one is replaced instead.
func (d *decoding) mirrorSinks(top, from *section, server databaseAddress) (replaces bool) {
	list, _ := top.values["sinks"].([]any)
	if len(list) == 0 {
		return false
	}
	list = slices.Clone(list)
	top.values["sinks"] = list

	others := 0
	for i, x := range list {
		values, _ := x.(map[string]any)
		url, fromEnv := d.urlOf(values["to"])
		backend := d.recordBackend(url)
		isUnknown := values["to"] == nil || fromEnv && backend == nil || d.sinkRecipe(url) != ""
		if isUnknown { // decoding reports it
			continue
		}
		if backend == nil || !features.CanMirror(*backend) {
			others++
			continue
		}

		s := &section{d: d, path: fmt.Sprintf("sinks.%d", i), values: maps.Clone(values)}
		list[i] = s.values
		d.mirrorTable(s, from, backend, url)
		d.checkOwnDatabase(s, url, server)
		s.supply("mode", "upsert")
		replaces = replaces || s.values["mode"] == "replace"
	}

	if others == len(list) {
		d.refuseMirror("needs a destination that starts with %s; to export changes to files or a topic, use %s instead",
			d.schemesThat(features.CanMirror), advice.Value("incremental", byChanges))
	}
	return replaces
}

// plainTable matches TABLE or SCHEMA.TABLE if every destination reads it as the source does.
var plainTable = regexp.MustCompile(`^(?:([a-z_][a-z0-9_]*)\.)?([a-z_][a-z0-9_]*)$`)

// mirrorTable names a destination's tables after the source's. That does not depend on the kind of source,
// so that commands which only read the destination find it without the source's URL.
func (d *decoding) mirrorTable(s, from *section, backend *stage.Backend, url string) {
	if s.values["table"] != nil || tableInURL.MatchString(url) {
		return
	}

	namespaces := backend.Namespaces
	schema, table := "{schema}", "{table}"
	if name, ok := from.values["table"].(string); ok {
		parts := plainTable.FindStringSubmatch(name)
		if parts == nil || parts[1] == "" && namespaces == stage.NamespaceRequired {
			d.refuseMirror("cannot derive the destination's table from %s; set %s", advice.Key("source.table"), advice.Key(s.at("table")))
			return
		}
		schema, table = parts[1], parts[2]
	}

	if addressOf(d.env.connectorFor(url), url).needsDatabase() {
		d.refuseMirror("needs a database in the destination's URL, as in mysql://HOST/reports; add one, or set %s", advice.Key(s.at("table")))
	}

	// In MySQL, a schema would name another database than the URL's.
	if schema != "" && namespaces != stage.NamespaceIsDatabase {
		table = schema + "." + table
	}
	s.supply("table", table)
}

// checkOwnDatabase refuses defaults with which a job would write to the tables that it reads. It compares
// only the URLs; a log's connector also asks the servers.
func (d *decoding) checkOwnDatabase(s *section, url string, server databaseAddress) {
	_, readsAll := d.supplied("source.tables")
	_, keepsNames := d.supplied(s.at("table"))
	isSame := server.namesDatabase() && server == addressOf(d.env.connectorFor(url), url)
	if isSame && (readsAll || keepsNames) {
		d.refuseMirror("the destination is the source's own database, so the job would write to the tables that it reads; "+
			"use another database, or keep them apart with both %s and %s", advice.Key("source.tables"), advice.Key(s.at("table")))
	}
}
