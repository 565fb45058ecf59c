package job

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/snake"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// The tables that a job reads and writes if it does not name them.

// sinkOutline is what is known about a sink before it is decoded. Its settings may be invalid.
type sinkOutline struct {
	values  map[string]any
	url     string         // or path
	backend *stage.Backend // of a table or topic
}

func (d *decoding) outlineSink(values map[string]any) sinkOutline {
	url, _ := d.urlOf(values["to"])
	return sinkOutline{values: values, url: url, backend: d.recordBackend(url)}
}

func (d *decoding) outlineSinks(settings map[string]any) (outlines []sinkOutline) {
	list, _ := settings["sinks"].([]any)
	for _, x := range list {
		values, _ := x.(map[string]any)
		outlines = append(outlines, d.outlineSink(values))
	}
	return outlines
}

// lacksTable reports whether the sink needs a table, and names none.
func (s sinkOutline) lacksTable() bool {
	return s.backend != nil && s.backend.Tables != nil && s.values["table"] == nil && !tableInURL.MatchString(s.url)
}

// isPerTable reports whether the destination or its table has {table}, or is a whole database.
func (s sinkOutline) isPerTable() bool {
	template, _ := s.values["table"].(string)
	if s.backend == nil {
		template = s.url
	}
	isDatabase := s.lacksTable() && s.backend.TableSets != nil
	return isDatabase || slices.Contains(plan.VariablesOf(template), plan.VarTable)
}

// sourceDatabase returns the database that a job's source.path names, and whether that path is one. The
// address is zero if the URL is unset.
func (d *decoding) sourceDatabase(settings map[string]any) (_ databaseAddress, isDatabase bool) {
	at, _ := valueAt(settings, "source.path").(string)
	url, _ := d.urlOf(at)
	return addressOf(d.env.connectorFor(url), url), d.env.IsDatabase(at)
}

// withImpliedTables selects all tables of a database if the job selects no rows, but has a place for
// each table. That decides how the other settings are decoded, so it comes first.
func (d *decoding) withImpliedTables(settings map[string]any) map[string]any {
	top := &section{d: d, values: maps.Clone(settings)}
	server, isDatabase := d.sourceDatabase(settings)
	selects := top.has("source.table") || top.has("source.query") || top.has("vars."+plan.VarTable)

	if isDatabase && !selects && slices.ContainsFunc(d.outlineSinks(settings), sinkOutline.isPerTable) {
		top.editable("source").supply("tables", server.allTables())
	}
	return top.values
}

// deriveTable gives a sink that lacks a table the name that the source suggests, if there is one. It
// refuses a job that would then write to the tables that it reads, as far as the URLs show that.
func (d *decoding) deriveTable(top, s *section) {
	outline := d.outlineSink(s.values)
	if !outline.lacksTable() {
		return
	}

	server, isDatabase := d.sourceDatabase(top.values)
	name := d.suggestedTable(top, isDatabase, outline.backend.Namespaces)
	if name != "" {
		s.supply("table", name)
	}

	isSame := server.namesDatabase() && server == addressOf(d.env.connectorFor(outline.url), outline.url)
	if isSame && (name != "" || d.many) && !d.env.Loose {
		s.problem("to", "is the source's own database, so the job would write to the table that it reads; name the two tables with %s and %s",
			advice.Key("source.table"), advice.Key(s.at("table")))
	}
}

// qualifiedTable matches SCHEMA.TABLE, where each part may be quoted.
var qualifiedTable = regexp.MustCompile("^([^.\"`]+|\"[^\"]+\"|`[^`]+`)\\.(.+)$")

// suggestedTable returns the name that the source suggests for a destination's table, or "".
func (d *decoding) suggestedTable(top *section, isDatabase bool, namespaces stage.Namespaces) string {
	if d.many {
		if namespaces == stage.NamespaceRequired {
			return "{schema}.{table}"
		}
		return "" // recordSink assumes {table}
	}

	name, _ := valueAt(top.values, "source.table").(string)
	if !isDatabase {
		file, _ := valueAt(top.values, "source.path").(string)
		name = tableOfFile(file)
	}

	parts := qualifiedTable.FindStringSubmatch(name)
	switch {
	case parts == nil && namespaces == stage.NamespaceRequired:
		return ""
	case parts != nil && namespaces == stage.NamespaceIsDatabase: // a schema would name another database than the URL's
		return parts[2]
	}
	return name
}

// tableOfFile returns the table that is named after a single file, or "". A name with digits or
// variables is probably one of a series, whose files belong in one table.
func tableOfFile(at string) string {
	plain, _ := pgp.CutExtension(at)
	name, _ := format.CutCompression(path.Base(plain))
	name = strings.TrimSuffix(name, path.Ext(name))

	isOneFile := extensionOf(plain) != "" && !strings.ContainsAny(at, wildcards)
	if !isOneFile || strings.ContainsFunc(name, unicode.IsDigit) || len(plan.VariablesOf(name)) > 0 {
		return ""
	}
	return snake.Case(name)
}
