package job

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/internal/text/timestamps"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
)

// copied is the format in which a sink takes records as they are.
const copied = "lines"

// sinks reads the list of that name.
func (d *decoding) sinks(top *section, p *plan.Plan, from sourceFormat) {
	switch v := top.value("sinks", setting.List).(type) {
	case nil:
		top.problem("sinks", "is missing; set a destination with --to, or sinks: [{to: ...}] in the job file")
	case []any:
		if len(v) == 0 {
			top.problem("sinks", "is empty; set a destination with --to, or sinks: [{to: ...}] in the job file")
		}
		var wanted []*sink
		appends := slices.ContainsFunc(v, func(x any) bool { return valueAt(x, "mode") == "append" })
		p.FailExisting = p.FailExisting && !appends && !d.captures
		for i, x := range v {
			s := d.readSink(top, d.sectionOf(fmt.Sprintf("sinks.%d", i), x), p)
			from.typed = from.typed || s.needsColumns(from)
			wanted = append(wanted, s)
		}
		for _, s := range wanted {
			if s.records != nil {
				s.checkRecordInput(from)
				d.checkSameFile(s, p.Source)
				p.Sinks = append(p.Sinks, *s.records)
				continue
			}
			largest := p.Checkpoint.Bytes
			if s.isFile() || s.fileName != "" {
				largest = 0 // nobody knows
			}
			p.Sinks = append(p.Sinks, d.partition(s, p, from, d.sink(s, from, largest)))
		}
		d.manifestPlaces(top, p, wanted)
		selectColumns(p)
		nameFields(p)
		if from.typed && !from.declared || len(p.Selected) > 0 {
			p.Infer = true
		} else {
			p.Source.SampleRows = 0
		}
	default:
		top.problem("sinks", "%v; for example:\n  sinks:\n    - {to: out/, format: parquet}", decode.Mismatch("a list", v))
	}
}

// sink is what a section of a sink says.
type sink struct {
	*section
	target
	name       string // of the format
	variant    string // of the format, if the job names one
	fileName   string
	manifestTo string
	partition  dividing
	repeats    bool // the job has neither a key nor a position, so each run exports the same thing
	pgp        *pgp.Settings
	records    *plan.Sink // set for a table or topic
}

// readSink reads the section of a sink. p has the job's source and mode.
func (d *decoding) readSink(top, s *section, p *plan.Plan) *sink {
	to := s.text("to", "")
	d.deriveTable(top, s)
	if records := d.recordSink(s, to, d.redoesTables(p)); records != nil {
		return &sink{section: s, records: records}
	}
	k := &sink{section: s, target: d.target(s.at("to"), to), manifestTo: s.text("manifest_to", ""),
		partition: s.dividing(), repeats: d.env.Key == "" && p.Incremental == nil}
	k.useFormat(s.namedFormat())
	d.readPGP(k)
	d.findFile(k)
	if k.isFile() {
		k.goByName()
	}
	if d.hasBackend(to) { // otherwise the scheme is the problem
		k.forbidTableKeys()
	}
	d.readFileName(k)
	return k
}

// needsColumns tells whether the sink is to be written otherwise than the source's records are, or by their values, so that they must be
// read.
func (s *sink) needsColumns(from sourceFormat) bool {
	if s.records != nil {
		return !s.records.Records.Lines
	}
	if s.broken || from.name == "" || s.name == copied {
		return false
	}
	if s.name != "" && s.name != from.name || len(s.partition.by) > 0 {
		return true
	}
	given, ok := s.values[from.name].(map[string]any)
	return ok && len(dialect(given)) > 0 && !reflect.DeepEqual(dialect(given), dialect(from.options))
}

// likeSource gives a sink of the source's format its dialect, unless the sink has options of its own: it does not show in what is written whether
// records were copied, or had to be read.
func (s *sink) likeSource(from sourceFormat) {
	source, ok := from.made.(format.Imitated)
	own, _ := s.values[from.name].(map[string]any)

	// A source has no counterpart of these options, so they add to its dialect instead of replacing it.
	ownDialect := dialect(own)
	for _, name := range sinkOptions(from.made) {
		delete(ownDialect, name)
	}

	if !ok || len(ownDialect) > 0 || s.values[from.name] != nil && own == nil {
		return
	}
	options := source.Likewise(from.options)
	maps.Copy(options, own)
	if len(options) > 0 {
		s.values[from.name] = options
	}
}

// deriveTimestampFormat makes JSON from a source with types have the timestamps that its readers expect.
// name is the sink's format.
func (s *sink) deriveTimestampFormat(name string, from sourceFormat) {
	const option = "timestamp_format"
	hasTypes := from.typed && from.name != "csv" && from.name != "ndjson"
	if name != "ndjson" || !hasTypes {
		return
	}

	options := s.editable(name)
	options.supply(option, timestamps.ISO8601)

	// A plan has the standard form by omission, so that naming it changes no digest.
	if options.values[option] == timestamps.Standard {
		delete(options.values, option)
	}
}

// dialect gives the options that do not say how a whole file is compressed.
func dialect(options map[string]any) map[string]any {
	d := maps.Clone(options)
	delete(d, "compression")
	return d
}

// sink makes the plan of a destination. largest is the bytes of source in an artifact.
func (d *decoding) sink(s *sink, from sourceFormat, largest int64) plan.Sink {
	name := s.name
	out := plan.Sink{Format: name}
	if s.broken {
		return out
	}
	if s.values["to"] == nil {
		s.problem("to", "is missing; set a destination path or URL (--to)")
	}
	if name == "" && (from.database || from.name == textinput.Workbook) {
		name = databaseOutput
	}
	if name == "" {
		name = from.name
	}
	codec := s.applyCompression(name)
	if from.typed && !from.declared && name == from.name {
		s.likeSource(from)
	}
	s.deriveTimestampFormat(name, from)
	made, options := d.format(s.section, name)
	if f, ok := made.(interface{ SourceOnly() []string }); ok && len(f.SourceOnly()) > 0 {
		s.problem(name, "options that apply only to sources: %s", strings.Join(f.SourceOnly(), ", "))
	}
	if f, ok := made.(interface{ CheckOutput() error }); ok {
		if err := f.CheckOutput(); err != nil {
			s.problem(name, "%v", err)
		}
	}
	if name == copied && s.kind != copied && !from.typed && from.name != "" {
		name, made = from.name, from.made
	}
	switch {
	case name == "" || made == nil:
	case from.typed:
		out.Format, out.Options, out.Ext = name, options, made.Ext()
		d.typedSink(s.section, name, made, from)
	default:
		out.Format, out.Ext = copied, made.Ext()
		if c, ok := options["compression"]; ok {
			out.Options = map[string]any{"compression": c}
		}
		if t, ok := from.made.(format.Text); ok && (s.values[name] == nil || codec != "") { // as the source is, but not compressed as it is
			out.Ext, _ = format.CutCompression(t.Ext())
			out.Ext = format.Compression(codec).Ext(out.Ext)
		}
	}
	if t, ok := made.(format.Text); ok && textinput.IsReadOnly(string(t.Compression())) && s.values[name] != nil {
		s.problem(name, "compression: %s is read-only; use gzip or zstd", t.Compression())
	}
	out.Ext = s.extension(out.Ext)
	out.Marker, out.Layout = s.marker(out.Ext), d.layout(s)
	place := d.destination(s.section, "to", s.target, largest)
	out.To, out.Reach, out.Shape = place.To, place.Reach, place.Shape
	d.oneFile(s, name, &out)
	d.naming(s, &out)
	out.PGP = s.pgp
	if s.pgp != nil {
		out.Ext += pgp.Extension
	}
	d.metadata(s, &out)
	out.Template = d.template(out.To, s.written)
	s.close()
	return out
}

// typedSink checks the format of a sink that gets rows of columns.
func (d *decoding) typedSink(s *section, name string, made format.Format, from sourceFormat) {
	switch {
	case name == copied && from.declared:
		s.problem("format", "lines cannot be used with declared columns; use one of %s, or remove the columns", d.writers())
	case name == copied:
		s.problem("format", "lines cannot be used when the source or another sink needs columns; use one of %s", d.writers())
	case !isWriter(made):
		s.problem("format", "%s is read-only; output formats: %s", name, d.writers())
	case from.name == copied && !from.declared:
		s.problem("format", "lines has no columns and cannot be converted to %s; set %s", name, advice.Key("source.format"))
	}
}

// writers names the formats that can be written.
func (d *decoding) writers() string {
	kinds := d.formatsThat(func(f format.Format) bool { return isWriter(f) && f.Name() != copied })
	return kinds + ", " + strings.Join(variantNames(), ", ")
}
