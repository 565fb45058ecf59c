package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/envlocation"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/stage"
)

// In run, each flag belongs to the source or to the destination. With a shorthand, a flag that makes no
// sense at its own end applies at the other.

// ends is what the arguments and flags tell about a job's two ends, without any I/O.
type ends struct {
	fromDatabase bool
	fromPipe     bool   // or from a command
	sourceFormat string // "" if neither a flag nor the extension names it

	toRecords    bool   // a table or topic
	fileFormat   string // that the extension of a single file names
	outputFormat string // "" if the source decides
}

// assignSides moves the settings of the shorthand's flags to the end that they can mean.
func (a *app) assignSides(s *config.Settings) {
	e := a.describeEnds(s)
	if e.fromDatabase {
		a.shorthand.assignTables(s, e)
	}

	table, _ := config.ValueAt(s.Values, "sinks.0.table").(string)
	readsAll := a.shorthand.mirror || hasTableVariable(a.shorthand.destination()+table)
	if e.fromDatabase && !selectsRows(s) && !readsAll && !e.toRecords {
		a.remedy = "Name the source's table with --table or, for all tables, put {table} in the destination, as in 'out/{table}.csv'.\n"
	}
	a.shorthand.mayBeMirror = e.fromDatabase && e.toRecords && !selectsRows(s) && !a.shorthand.mirror

	// A table has no format, and a file's extension already says its own.
	if !e.fromDatabase && e.sourceFormat == "" && (e.toRecords || e.fileFormat != "" && e.fromPipe) {
		s.Move("sinks.0.format", "source.format")
		e = a.describeEnds(s)
	}

	isWorkbook := e.sourceFormat == textinput.Workbook
	isBinary := e.fromDatabase || isWorkbook || e.sourceFormat == "parquet"
	isOtherThanCSV := isBinary || e.sourceFormat == "ndjson"
	toCSV := e.outputFormat == "csv" || e.outputFormat == "tsv"

	for _, move := range []struct {
		applies  bool
		from, to string
	}{
		{toCSV && isOtherThanCSV, "source.csv.delimiter", "sinks.0.csv.delimiter"},
		{toCSV && isOtherThanCSV && !isWorkbook, "source.csv.header", "sinks.0.csv.header"},
		{toCSV && isOtherThanCSV && !isWorkbook, "source.csv.null", "sinks.0.csv.null"},
		{toCSV && isBinary, "source.encoding", "sinks.0.csv.encoding"},
		{e.outputFormat == textinput.Workbook && !isWorkbook, "source.xlsx.sheet", "sinks.0.xlsx.sheet"},
		{!e.toRecords && (isBinary || a.formatOfName(a.shorthand.ends[0]) != ""), "source.compression", "sinks.0.compression"},
	} {
		if move.applies {
			s.Move(move.from, move.to)
		}
	}
}

// assignTables makes --table select the tables of a database source, unless another flag selects its
// rows. The defaults then name the destination's tables after them.
func (short *shorthand) assignTables(s *config.Settings, e ends) {
	if selectsRows(s) {
		return
	}

	const table = "sinks.0.table"
	name, _ := config.ValueAt(s.Values, table).(string)
	isPerTable := hasTableVariable(short.destination()) && config.ValueAt(s.Values, "vars.table") == nil
	isList := strings.Contains(name, ",") || glob.HasWildcard(name)

	switch {
	case e.toRecords && hasTableVariable(name): // it names the destination's tables
	case isPerTable || isList || short.mirror: // a mirror of one table may get a second
		s.Move(table, "source.tables")
	default:
		s.Move(table, "source.table")
	}
}

func selectsRows(s *config.Settings) bool {
	isSet := func(path string) bool { return config.ValueAt(s.Values, path) != nil }
	return slices.ContainsFunc([]string{"source.table", "source.tables", "source.query"}, isSet)
}

func (a *app) describeEnds(s *config.Settings) (e ends) {
	text := func(path string) string {
		value, _ := config.ValueAt(s.Values, path).(string)
		return value
	}

	sources := a.shorthand.sources()
	e.fromPipe = len(sources) == 0 || sources[0] == "-" || strings.HasPrefix(sources[0], "/dev/")
	e.sourceFormat = text("source.format")
	if !e.fromPipe {
		e.fromDatabase = a.jobEnv().IsDatabase(sources[0])
		e.sourceFormat = cmp.Or(e.sourceFormat, a.formatOfName(sources[0]))
	}

	to := a.fileLocation(a.shorthand.destination())
	isVariable := envlocation.Reference.MatchString(to) // that holds no location of files
	scheme, _, isURL := strings.Cut(to, "://")
	e.toRecords = isVariable || slices.ContainsFunc(a.backends, func(b stage.Backend) bool {
		return isURL && b.Capabilities != nil && (b.Scheme == scheme || slices.Contains(b.Aliases, scheme))
	})

	if !e.toRecords {
		e.fileFormat = a.formatOfName(to)
		e.outputFormat = cmp.Or(text("sinks.0.format"), e.fileFormat)
	}
	if to == "-" {
		e.outputFormat = cmp.Or(e.outputFormat, "csv")
	}
	return e
}

// formatOfName is formatByName for a location that may be a variable or a workbook.
func (a *app) formatOfName(at string) string {
	at = a.fileLocation(at)
	if textinput.IsWorkbook(format.Extension(at)) {
		return textinput.Workbook
	}
	return formatByName(a, at)
}
