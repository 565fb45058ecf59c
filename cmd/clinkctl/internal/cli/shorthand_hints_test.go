package cli

import (
	"reflect"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

func TestSuggestedFlagsKeepTheirEnd(t *testing.T) {
	noEOF := advice.Flags("--compression gzip_no_eof")
	csv := func(mapping string) advice.Setting { return advice.Option("csv", "%s", mapping) }

	for _, c := range []struct {
		line      string
		suggested advice.Setting
		want      string
		same      string // the flags of run for the line with the suggestion, or "" if that needs a value
	}{
		{"a.csv.gz b.csv", noEOF, "--set source.compression=gzip_no_eof", "--compression gzip_no_eof"},
		{"a.csv.gz o/ --compression zstd", noEOF, "--set source.compression=gzip_no_eof", "--compression gzip_no_eof --output-compression zstd"},
		{"a.csv.gz env:PG2", noEOF, "--compression gzip_no_eof", "--compression gzip_no_eof"},
		{"- b.csv", noEOF, "--compression gzip_no_eof", "--compression gzip_no_eof"},

		{"a.csv b.csv", csv(`delimiter: "\t"`), "--delimiter tab", "--delimiter tab"},
		{"a.csv b.csv", csv("header: false"), "--no-header", "--no-header"},
		{"a.xlsx b.csv", csv("header: false"), "--no-header", "--no-header"},
		{"a.xlsx b.csv", csv("null: [NA]"), "--null NA", "--null NA"},
		{"a.ndjson b.csv", advice.Flags("--encoding latin1"), "--encoding latin1", "--encoding latin1"},
		{"a.xlsx b.xlsx", advice.Key("source.xlsx.sheet"), "--sheet", ""},
		{"- b.xlsx", advice.Key("source.xlsx.sheet"), "--set source.xlsx.sheet=...", ""},
		{"- b.csv", advice.Value("sinks.0.format", "csv"), "--set sinks.0.format=csv", "--format csv"},

		{"a.csv env:PG2", advice.Flags("--table u"), "--table u", "--table u"},
		{"env:PG env:PG2 --table t", advice.Flags("--table u"), "--set sinks.0.table=u", "--from-table t --table u"},
		{"env:PG env:PG2 --table t", advice.Flags(`--table '"U"'`), `--set 'sinks.0.table="\"U\""'`, `--from-table t --table "U"`},
		{"env:PG env:PG2 --table t", advice.Key("sinks.0.table"), "--set sinks.0.table=...", ""},
		{"env:PG env:PG2", advice.Flags("--table 'x_{table}'"), "--table 'x_{table}'", "--table x_{table}"},
		{"env:PG env:PG2 --table t,u", advice.Flags("--table 'x_{table}'"), "--set 'sinks.0.table=x_{table}'", "--from-tables t,u --table x_{table}"},
	} {
		a, cmd, _, err := parseLine(t, "export "+c.line)
		if err != nil {
			t.Fatalf("%s: %v", c.line, err)
		}
		a.flags = cmd.Flags()
		a.formats = []string{"csv"}

		words := a.spell(c.suggested)
		if words != c.want {
			t.Errorf("%s: got %s, want %s", c.line, words, c.want)
		}
		if c.same == "" {
			continue
		}

		_, _, pasted, err := parseLine(t, "export "+c.line+" "+strings.ReplaceAll(words, "'", ""))
		if err != nil {
			t.Errorf("%s %s: %v", c.line, words, err)
			continue
		}
		ends := strings.Fields(c.line)
		want, err := decodeFlags(t, "", "--from="+ends[0]+" --to "+ends[1]+" "+c.same, false)
		if err != nil || !reflect.DeepEqual(pasted.job.Plan, want.Plan) {
			t.Errorf("%s %s is not the job of %s: %v", c.line, words, c.same, err)
		}
	}
}
