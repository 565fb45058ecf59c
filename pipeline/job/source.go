package job

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// streamFormat is the default format of a pipe or command.
const streamFormat = "csv"

// sourceFormat is what sinks have to know of the source.
type sourceFormat struct {
	name     string
	made     format.Format // nil if it is not known
	options  map[string]any
	database bool // the source has typed rows and no format
	declared bool // columns are
	typed    bool // records are read into columns, declared or not
}

// source reads the section of that name.
func (d *decoding) source(top *section, p *plan.Plan) sourceFormat {
	s := top.section("source")
	paths := d.sourcePaths(s)
	at := paths[0]
	name := s.namedFormat()
	p.Source.SplitBytes = s.size("split_bytes", 0, 1)
	d.columnNameStyle(s, p)
	p.Columns = d.columns(s)
	d.convertListed(s, p)
	d.types(s, p)
	convertTypes(p)
	sample := s.whole("sample_rows", plan.DefaultSampleRows, 1, maxWhole)
	declared := s.values["columns"] != nil
	from := sourceFormat{name: name, declared: declared, typed: declared || len(p.Types) > 0}
	if s.broken {
		return from
	}
	handled, database := d.connector(s, p, at)
	can := p.Source.Capabilities()
	unknownDatabase := database && p.Source.Connector == "" // such as an unset env:NAME
	if s.truth("accept_row_security") {
		p.Source.AcceptRowSecurity = can.RowSecurity || unknownDatabase
		d.acceptsPolicies = true
		d.usesPolicies = d.usesPolicies || p.Source.AcceptRowSecurity
	}
	if !can.Yields && !unknownDatabase {
		top.forbid([]string{"yield_after"}, advice.Plain("applies only to a PostgreSQL, MySQL or MariaDB source; remove it"))
	}
	switch {
	case handled:
	case !s.given:
		top.problem("source", "is missing; set the files to export with --from, or source.path in the job file")
	case s.values["path"] == nil:
		s.problem("path", "is missing; set the files to export (--from)")
	case at != "":
		d.files(s, p, paths)
	}
	p.Source.DownloadTo, p.Source.PGP = d.downloadDir(s, p.Source), d.sourcePGP(s, p.Source, database)
	d.moveDirectories(s, &p.Source)
	if p.Source.NullZeroDates = s.choice("zero_dates", "keep", "null") == "null"; p.Source.NullZeroDates && !database {
		s.problem("zero_dates", "applies only to database sources; remove it")
	}
	p.Source.ByRanges = s.choice("consistency", "snapshot", "range") == "range"
	d.typeMap(s, p)
	from.typed = from.typed || len(p.Source.TypeMap) > 0
	p.Source.KeepSpelling = s.truthOr("keep_spelling", true)
	if database {
		p.Source.SampleRows = sample
		return d.databaseColumns(s, p, from)
	}
	isStream := handled || descriptor.MatchString(at)
	if from.name == "" && isStream && !slices.ContainsFunc(d.kindNames(), s.has) {
		from.name = streamFormat
		s.noteDefault("format", streamFormat)
	} else if from.name == "" && handled && s.impliedFormat() != "" {
		from.name = s.impliedFormat()
	} else if from.name == "" && handled {
		s.problem("format", "is required for a pipe or command that is not CSV; use one of %s", d.formatsThat(isRead))
	} else if from.name == "" && p.Source.Path != "" {
		var tabs bool
		from.name, tabs = d.formatOf(top, s, p.Source)
		from.typed = from.typed || tabs // passthrough would put tabs in a .csv file
	}
	from.typed = from.typed || p.Source.FailedTo != "" && from.name != copied // passthrough cannot tell which file is bad
	s.shareCSVOptions(from.name)
	d.readingOptions(s, &p.Source, from.name)
	from.made, from.options = d.format(s, from.name)
	forbidSinkOptions(s, from)
	p.Source.Options = from.options
	p.Source.Format = from.name
	if from.made != nil && !isRead(from.made) {
		s.problem("format", "%s is write-only; source formats: %s", from.name, d.formatsThat(isRead))
		from.made = nil
	}
	if from.declared && from.name == copied {
		s.problem("columns", "cannot be used with the lines format; set %s to one of %s", advice.Key("source.format"), d.formatsThat(isTyped))
	} else if declared {
		d.projection(s.at("columns"), p, from)
	}
	d.checkTypes(s, p, from)
	if p.Source.ConvertsNames() && from.name == copied {
		s.problem("column_names", "cannot be used with the lines format; set %s to one of %s", advice.Key("source.format"), d.formatsThat(isTyped))
	} else if p.Source.ConvertsNames() {
		from.typed = true
	}
	if parsed, ok := from.made.(format.Parsed); ok && parsed.Parsed() {
		from.typed = true
	}
	if _, ok := from.made.(format.Table); ok || s.values["sample_rows"] != nil && from.name != copied {
		from.typed = true
	}
	p.Source.SampleRows = sample
	s.close()
	return from
}

// completeSource applies the source's settings that depend on the job's mode or sinks.
func (d *decoding) completeSource(top *section, p *plan.Plan) {
	d.checkRowVariables(p)
	d.completeColumnNames(p)
	d.mapWideDecimals(top, p)

	// Where the setting does not apply, it must not change the job's digest.
	p.Source.KeepSpelling = p.Source.KeepSpelling && p.IsTextToText()
}

// store checks the options of the store that a source is read from, and gives them.
func (d *decoding) store(s *section, at string) map[string]any {
	backend, ok := d.backend(s, "path", at, "source", func(b stage.Backend) bool { return b.Store != nil })
	if !ok || backend.Scheme == "" {
		return nil
	}
	dir, _ := path.Split(at)
	for strings.ContainsAny(dir, wildcards) {
		dir, _ = path.Split(strings.TrimSuffix(dir, "/"))
	}
	place := d.expand(s, "path", backend, plan.ExpandRun(dir, d.next), 0)
	if len(place.Shape) > 0 {
		s.problem(backend.Name, "options that apply only to destinations: %s", strings.Join(slices.Sorted(maps.Keys(place.Shape)), ", "))
	}
	return place.Reach
}

func isText(f format.Format) bool { _, ok := f.(format.Text); return ok }

// isTyped tells whether a format can be read into columns.
func isTyped(f format.Format) bool { return isRead(f) && f.Name() != copied }

func isRead(f format.Format) bool {
	_, ok := f.(format.Table)
	return ok || isText(f)
}

func isWriter(f format.Format) bool { _, ok := f.(format.Writer); return ok }

// formatsThat names the formats that can do something.
func (d *decoding) formatsThat(can func(format.Format) bool) string {
	var names []string
	for _, k := range d.env.Kinds {
		if f, err := k.New(nil); err == nil && can(f) {
			names = append(names, k.Name)
		}
	}
	return strings.Join(names, ", ")
}

// format makes the format of a name with the options that stand beside it, and gives the options, too. nil is no format:
// it is not known, or its options are refused.
func (d *decoding) format(s *section, name string) (format.Format, map[string]any) {
	var made format.Format
	var options map[string]any
	known := false
	choices := d.kindNames()
	if s.path != "source" {
		choices = append(choices, variantNames()...)
	}
	s.take(setting.Key{Path: "format", Choices: choices})
	for _, k := range d.env.Kinds {
		given := s.section(k.Name)
		if k.Name != name {
			if given.given && name != "" {
				s.problem(k.Name, "these options apply to %s, but the format is %s", k.Name, name)
			}
			continue
		}
		known = true
		if given.broken {
			continue
		}
		f, err := k.New(given.values)
		if err != nil {
			d.optionProblems(given.path, given, err)
			continue
		}
		made, options = f, maps.Clone(given.values)
	}
	if !known && name != "" {
		_, err := decode.Choice(choices...)(name)
		s.problem("format", "%v", err)
	}
	return made, options
}

func (d *decoding) kindNames() []string {
	var names []string
	for _, k := range d.env.Kinds {
		names = append(names, k.Name)
	}
	return names
}

// each gives the errors that were joined to one.
func each(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return []error{err}
	}
	var all []error
	for _, e := range joined.Unwrap() {
		all = append(all, each(e)...)
	}
	return all
}

// optionProblems reports each *setting.OptionError in err at the option that it names, and any
// other error at the path fallback.
func (d *decoding) optionProblems(fallback string, options *section, err error) {
	for _, err := range each(err) {
		at := fallback
		if invalid, ok := errors.AsType[*setting.OptionError](err); ok {
			at = options.path
			if _, set := options.values[invalid.Name]; set {
				at = options.at(invalid.Name)
			}
		}
		d.problem(at, "%v", err)
	}
}
