package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/format"
)

// An unknown flag often says which side of the job it is meant for, as --output-delimiter does. The
// flag with the closest name may describe the other side, and silently do something else.

const (
	sourceSide = "source."
	sinkSide   = "sinks.0."
)

// flagSides maps a word of a flag to the side that it names.
var flagSides = map[string]string{
	"input": sourceSide, "in": sourceSide, "from": sourceSide, "source": sourceSide, "src": sourceSide,
	"output": sinkSide, "out": sinkSide, "to": sinkSide, "sink": sinkSide, "dest": sinkSide, "destination": sinkSide, "target": sinkSide,
}

// csvSettings maps the likely names of CSV options to the setting, with a typical value.
var csvSettings = map[string]string{
	"delimiter": "delimiter=';'", "separator": "delimiter=';'", "sep": "delimiter=';'",
	"header": "header=false", "no-header": "header=false",
	"null": "null=NULL", "quote": `quote="'"`, "escape": `escape='\'`, "decimal": "decimal=,",
	"encoding": "encoding=windows-1252", "charset": "encoding=windows-1252",
}

// csvSinkSettings is csvSettings for the options that can only mean the output.
var csvSinkSettings = map[string]string{
	"crlf": "line_ending=crlf", "line-ending": "line_ending=crlf", "line-terminator": "line_ending=crlf",
	"quoting": "quoting=all", "quote-all": "quoting=all", "force-quote": "quoting=all",
}

// otherSettings maps the likely flags of some settings that have none to the argument of --set.
var otherSettings = map[string]string{
	"column-names": "source.column_names=snake_case", "snake-case": "source.column_names=snake_case",
	"keep-spelling":    "source.keep_spelling=true",
	"type-map":         "'source.type_map.numeric=decimal(38,9)'",
	"timestamp-format": "sinks.0.csv.timestamp_format=iso8601, or sinks.0.ndjson.timestamp_format for JSON",
}

// cutSide splits the name of a flag into the side that it names, or "", and its other words.
func cutSide(name string) (side, rest string) {
	words := strings.Split(name, "-")
	for i, word := range words {
		if side := flagSides[word]; side != "" && len(words) > 1 {
			return side, strings.Join(slices.Delete(words, i, i+1), "-")
		}
	}
	return "", name
}

// outputSettingFor returns the argument of --set that an unknown flag for CSV output stands for, or "".
func outputSettingFor(name string) string {
	side, rest := cutSide(name)
	setting := csvSinkSettings[rest]
	if side == sinkSide {
		setting = cmp.Or(setting, csvSettings[rest])
	}

	if setting == "" || side == sourceSide {
		return ""
	}
	return sinkSide + "csv." + setting
}

// nearestFlag returns the flag that is closest to an unknown one and does not describe the other side
// of the job, or "".
func nearestFlag(flags *pflag.FlagSet, name string) string {
	names := flagNames(flags)
	side, rest := cutSide(name)
	if side == "" {
		return format.Nearest(name, names)
	}

	otherSide := sourceSide
	if side == sourceSide {
		otherSide = sinkSide
	}
	for _, o := range config.JobOptions() {
		if o.Path == side+strings.ReplaceAll(rest, "-", "_") && slices.Contains(names, o.Name()) {
			return o.Name()
		}
		if strings.HasPrefix(o.Path, otherSide) {
			names = slices.DeleteFunc(names, func(flag string) bool { return flag == o.Name() })
		}
	}

	if slices.Contains(names, rest) {
		return rest
	}
	return format.Nearest(name, names)
}
