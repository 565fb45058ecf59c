package job

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/manual"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
)

const typeMapKey = "type_map"

// wideDecimalType is the default type of a decimal without a precision in files that have types.
const wideDecimalType = "decimal(38,9)"

// typeMap reads source.type_map. checkTypeMap validates it further once the source's format is known.
func (d *decoding) typeMap(s *section, p *plan.Plan) {
	entries := s.section(typeMapKey)
	for _, written := range slices.Sorted(maps.Keys(entries.values)) {
		key := typemap.Normalize(written)

		// A flag's key is in lower case, and overrides the job file's.
		if _, isOverridden := entries.values[key]; isOverridden && key != written {
			continue
		}

		if value := typeMapValue(entries, written); value != "" {
			p.Source.TypeMap = merged(p.Source.TypeMap, map[string]string{key: value})
		}
	}
}

// mapWideDecimals gives the decimals without a precision a type, if they would be strings in the files of a
// destination or of its table. CSV has no types, and keeps the digits that the server prints.
func (d *decoding) mapWideDecimals(top *section, p *plan.Plan) {
	hasTypedFiles := func(s plan.Sink) bool {
		if s.Records != nil {
			return d.takes(s, "partition_by")
		}
		return s.Format != "csv"
	}

	isMapped := p.Source.TypeMap["numeric"] != "" || p.Source.TypeMap["decimal"] != ""
	if p.Source.Capabilities().WideDecimals && !isMapped && slices.ContainsFunc(p.Sinks, hasTypedFiles) {
		p.Source.TypeMap = merged(p.Source.TypeMap, map[string]string{"numeric": wideDecimalType})
		top.noteDefault("source.type_map.numeric", wideDecimalType)
	}
}

// typeMapValue returns the normal form of an entry's declaration, or "" if it is null or invalid.
func typeMapValue(entries *section, key string) string {
	value := entries.values[key]
	if value == nil {
		return ""
	}

	text, ok := value.(string)
	if !ok {
		entries.problem(key, "%v; for example: numeric: decimal(38,9)", decode.Mismatch("a type", value))
		return ""
	}
	if strings.Count(text, "(") > strings.Count(text, ")") {
		entries.problem(key, "%q is incomplete; between braces, YAML needs quotes around a type with a comma: \"decimal(38,9)\"", text)
		return ""
	}

	c := typemap.Parse(text)
	t, err := columnar.ParseType(c.Type)
	if err != nil {
		entries.problem(key, "%v", err)
		return ""
	}
	c.Type = t.String()

	problem := func(option, text string, args ...any) {
		entries.problem(key, "%s %s", option, advice.Textf(text, args...))
	}
	if c.From != "" {
		problem("from", "names one column; use it in %s", advice.Key("source.types"))
	}
	checkCast(problem, c)
	checkNotation(problem, c)
	return typemap.Format(c)
}

// checkTypeMap rejects the keys that no column of such a source can match, and the options that do not
// apply to it.
func (d *decoding) checkTypeMap(s *section, p *plan.Plan, from sourceFormat) {
	if len(p.Source.TypeMap) == 0 {
		return
	}
	if from.name == copied {
		s.problem(typeMapKey, "cannot be used with the lines format; set %s to one of %s", advice.Key("source.format"), d.formatsThat(isTyped))
		return
	}
	if from.made == nil && !from.database { // the format has been reported
		return
	}

	_, isTable := from.made.(format.Table)
	isText := !isTable && !from.database
	names := d.typeNames(p.Source, isText)

	entries := s.section(typeMapKey)
	for _, key := range slices.Sorted(maps.Keys(p.Source.TypeMap)) {
		checkTypeMapKey(entries, p.Source, key, names, isText)

		c := typemap.Parse(p.Source.TypeMap[key])
		if !isText && cmp.Or(c.Format, c.Decimal, c.Thousands, c.Zone) != "" {
			entries.problem(key, "zone, format, decimal and thousands apply only to CSV and JSON sources")
		}
		if isText && isTypedCast(c.Cast) {
			entries.problem(key, typedCastProblem, c.Cast, from.name)
		}
	}

	declaresAll := len(p.Columns) > 0 && !slices.ContainsFunc(p.Columns, isUntyped)
	if declaresAll && !d.many {
		d.warn(s.at(typeMapKey), "has no effect, because the job declares the type of every column")
	}
}

// sizedDecimal matches a key that selects the decimals of one precision and scale.
var sizedDecimal = regexp.MustCompile(`^(decimal|numeric)(\(\d+,-?\d+\))$`)

// checkTypeMapKey reports a key that is not among a source's type names, or that repeats another key.
func checkTypeMapKey(entries *section, src plan.Source, key string, names typemap.Names, isText bool) {
	aliases := typemap.Aliases(names, key)

	// The precision of a decimal in text depends on the sample, so it cannot select columns.
	if m := sizedDecimal.FindStringSubmatch(key); m != nil && !isText {
		for _, name := range typemap.Aliases(names, m[1]) {
			aliases = append(aliases, name+m[2])
		}
	}

	if aliases == nil {
		entries.problem(key, "no column of a %s source can have this type; for the names, see %s", cmp.Or(src.Format, src.Connector), manual.TypeMap)
		return
	}

	for _, other := range aliases {
		if other < key && src.TypeMap[other] != "" {
			entries.problem(key, "is the same type as %s; keep one of them", other)
		}
	}
}

// inferredKinds are the kinds that inference gives to the values of a text source.
var inferredKinds = []columnar.Kind{
	columnar.Bool, columnar.Int64, columnar.Float64, columnar.Decimal, columnar.String, columnar.JSON,
	columnar.Date, columnar.Time, columnar.Timestamp, columnar.TimestampTZ, columnar.TimeNS, columnar.TimestampNS, columnar.TimestampTZNS,
}

// typeNames returns the keys that can match a column of a source.
func (d *decoding) typeNames(src plan.Source, isText bool) (names typemap.Names) {
	if c := d.env.connectorNamed(src.Connector); c != nil && c.TypeNames != nil {
		return c.TypeNames
	}

	for _, k := range columnar.Kinds() {
		if !k.Nested() && (!isText || slices.Contains(inferredKinds, k)) {
			names = append(names, []string{k.String()})
		}
	}
	return names
}
