package cli

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// parseLine decodes the job of a command line that has a shorthand, without connecting.
func parseLine(t *testing.T, line string) (*app, *cobra.Command, request, error) {
	t.Helper()
	a := &app{wiring: production.Wiring().WithDefaults(), console: console{log: slog.New(slog.DiscardHandler)}}
	a.backends = a.wiring.Backends
	a.wiring.Environ = func() []string {
		return []string{"PG=postgres://etl:secret@db/shop", "PG2=postgresql://db/reports", "MY=mariadb://db/shop", "MY2=mysql://db/reports"}
	}

	root := newRootCommand(a)
	cmd, args, _ := root.Find(a.takeShorthand(root, strings.Fields(line)))
	if err := cmd.ParseFlags(args); err != nil || a.shorthand == nil {
		t.Fatalf("%s: no shorthand: %v", line, err)
	}
	if err := a.shorthand.complete(cmd); err != nil {
		return a, cmd, request{}, err
	}

	s, err := a.readSettings(shorthandFile, cmd.Flags(), runOptions())
	if err != nil {
		return a, cmd, request{}, err
	}
	o, err := a.decodeJob(cmd, s, session{})
	return a, cmd, o, err
}

func settingsOf(defaults []job.Default) (settings []string) {
	for _, d := range defaults {
		value := fmt.Sprint(d.Value)
		if list, isList := d.Value.([]any); isList {
			text, _ := json.Marshal(list)
			value = string(text)
		}
		settings = append(settings, d.Path+"="+value)
	}
	return settings
}

var generatedName = regexp.MustCompile(`-[0-9a-f]{8}\b`)

// Each job must also have the plan of the one that spells its derived defaults out.
func TestDerivedDefaults(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"old.json", "lake"} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile("lake/part.parquet", nil, 0o600); err != nil {
		t.Fatal(err)
	}

	const (
		file    = "sinks.0.layout=file "
		ours    = "sinks.0.replace=ours "
		numeric = "source.type_map.numeric=decimal(38,9) "
		iso     = "sinks.0.ndjson.timestamp_format=iso8601 "
	)
	for flags, want := range map[string]string{
		"--from a.csv --to b.csv":                     ours,
		"--from a.csv --to b.parquet":                 ours,
		"--from a.csv --to b-{key}.parquet --key 1":   "",
		"--from a.csv --to b.parquet --replace never": "",
		"--from a.csv --to b.json":                    file + ours,
		"--from a.csv --to b.dat --format parquet":    file + ours,
		"--from a.csv --to old.json":                  "",
		"--from a.csv --to {key}.json --key old":      "",
		"--from a.csv --to b.json --layout files":     "",
		"--from - --to b.parquet":                     "source.format=csv " + ours,
		"--from lake --to b.json":                     file + iso + ours,
		"--from Order-Items.csv.gz --to env:PG2":      "sinks.0.table=order_items",
		"--from a1.csv --to env:MY2 --table t":        "",
		"--from env:PG --from-table s.t --to env:PG2": "sinks.0.table=s.t",
		"--from env:PG --from-table s.t --to env:MY2": "sinks.0.table=t",
		"--from env:PG --from-table t --to b.csv":     ours,
		"--from env:PG --from-table t --to b.ndjson":  iso + ours + numeric,
		"--from env:PG --query q --to o/":             numeric,
		"--from sqlite://a.db --from-table t --to o/": "",
		"--from sqlite://a.db --to env:PG2":           "source.tables=*.*",
		"--from env:PG --to o/{table}/":               "source.tables=*.* " + numeric,
		"--from env:MY --to o/{table}.csv":            "source.tables=* " + ours,
	} {
		_, _, o, err := parseLine(t, "export "+flags)
		if err != nil {
			t.Errorf("%s: %v", flags, err)
			continue
		}
		got := settingsOf(o.job.Defaults)
		if strings.Join(got, " ") != strings.TrimSpace(want) {
			t.Errorf("%s:\n got %s\nwant %s", flags, strings.Join(got, " "), want)
		}

		_, _, spelled, err := parseLine(t, "export "+strings.Join(append([]string{flags}, got...), " --set "))
		if err != nil || !reflect.DeepEqual(spelled.job.Plan, o.job.Plan) {
			t.Errorf("%s: the plan differs from that of its settings: %v", flags, err)
		}
	}
}

// A job that gets no setting from its source or destination has these.
func TestFixedDefaults(t *testing.T) {
	const job = "--from env:MY --from-table t --cursor id --to env:MY2"
	const spelled = " --set on_existing=fail --set on_incomplete=fail --on-schema-change extend --lag auto --subtasks auto" +
		" --create-table --set sinks.0.mysql.atomic_append=true"

	_, _, want, err := parseLine(t, "export "+job+spelled)
	if err != nil {
		t.Fatal(err)
	}
	want.job.Plan.OnlyOwnTables = true // no value of on_schema_change says that

	for _, flags := range []string{"", " --defaults 2"} {
		_, _, got, err := parseLine(t, "export "+job+flags)
		if err != nil || !reflect.DeepEqual(got.job.Plan, want.job.Plan) {
			t.Errorf("with %q, the plan differs from that of its settings: %v", flags, err)
		}
	}
}

func TestAutoSubtasks(t *testing.T) {
	for flags, want := range map[string]int{
		"env:PG o/":                                   4,
		"env:PG o/ --cursor id":                       4,
		"env:PG o/ --workers 2":                       2,
		"env:PG o/ --workers 16":                      4,
		"env:PG o/ --partition-by day":                0,
		"env:PG o/ --set sinks.0.file_name={run}.csv": 0,
		"env:PG o/ --set yield_after=5s":              0,
		"env:PG o/ --set source.consistency=range":    0,
		"env:PG a.parquet":                            0,
		"env:PG env:PG2":                              0,
		"env:PG env:PG2 --mode upsert":                0,
		"env:PG env:PG2 --mirror":                     0,
		"env:MY o/":                                   0,
	} {
		_, _, auto, err := parseLine(t, "export "+flags+" --from-table t --subtasks auto")
		if err != nil {
			t.Errorf("%s: %v", flags, err)
			continue
		}
		if got := auto.job.Plan.AutoSubtasks; got != want {
			t.Errorf("%s: at most %d subtasks, want %d", flags, got, want)
		}
		if auto.job.Plan.CapturesChanges() && plan.CopyConnections(auto.job.Plan) != plan.DefaultTableSubtasks {
			t.Errorf("%s: the copy does not have its default connections", flags)
		}

		// The digest identifies an export without a key, so it must not depend on the choice.
		_, _, single, err := parseLine(t, "export "+flags+" --from-table t --subtasks 1")
		if err != nil {
			t.Fatal(err)
		}
		autoDigest, autoErr := auto.job.Plan.Digest()
		singleDigest, singleErr := single.job.Plan.Digest()
		if autoErr != nil || singleErr != nil || autoDigest != singleDigest {
			t.Errorf("%s: the digests are %s (%v) and %s (%v)", flags, autoDigest, autoErr, singleDigest, singleErr)
		}
	}
}

func TestFlagsApplyAtTheEndThatTheyCanMean(t *testing.T) {
	for line, same := range map[string]string{
		"env:PG a.csv --table t":                      "--from-table t",
		"env:PG env:PG2 --table t":                    "--from-table t --table t",
		"env:PG env:PG2 --table t,u":                  "--from-tables t,u",
		"env:PG env:PG2 --table raw_{table}":          "--from-tables *.* --table raw_{table}",
		"env:PG o/{table}/ --table t":                 "--from-tables t",
		"env:PG a.csv --query q --delimiter ;":        "--query q --set sinks.0.csv.delimiter=;",
		"a.parquet a.csv --no-header --null NA":       "--set sinks.0.csv.header=false --set sinks.0.csv.null=NA",
		"a.xlsx a.csv --delimiter ; --null NA":        "--set sinks.0.csv.delimiter=; --set source.csv.null=NA",
		"a.csv b.csv --output-delimiter ;":            "--set sinks.0.csv.delimiter=;",
		"a.csv b.csv --delimiter ;":                   "--set source.csv.delimiter=;",
		"env:PG a.csv --query q --encoding latin1":    "--query q --set sinks.0.csv.encoding=latin1",
		"a.csv a.xlsx --sheet Orders":                 "--set sinks.0.xlsx.sheet=Orders",
		"a.csv a.parquet --compression snappy":        "--output-compression snappy",
		"- a.parquet --format csv":                    "--from-format csv",
		"- a.parquet --format csv --compression gzip": "--from-format csv --set source.compression=gzip",
		"a.dat env:PG2 --format csv":                  "--from-format csv",
	} {
		_, _, got, err := parseLine(t, "export "+line)
		if err != nil {
			t.Errorf("%s: %v", line, err)
			continue
		}

		ends := strings.Fields(line)
		want, err := decodeFlags(t, "", "--from="+ends[0]+" --to "+ends[1]+" "+same, false)
		if err != nil || !reflect.DeepEqual(got.job.Plan, want.Plan) {
			t.Errorf("%s is not the job of %s: %v", line, same, err)
		}
	}
}

func TestShorthandProblems(t *testing.T) {
	for line, want := range map[string]string{
		"export":                     "the source and the destination are missing",
		"export a.csv":               "use - as the destination",
		"export job.yaml":            "use clinkctl run job.yaml",
		"export a.csv b.csv --to c/": "either as arguments or with --from and --to",
		"export a.csv b.csv out/ --incremental files": "quote the glob",
		"export a.csv b.xml":                          ".xml is not an output format",
		"export a.csv b.dat":                          "add a trailing slash",
		"export a-2026.csv env:PG2":                   "needs a table",
		"export env:PG env:PG":                        "the source's own database",
		"export env:PG env:PG --table t":              "the source's own database",
	} {
		if _, _, _, err := parseLine(t, line); err == nil || strings.Count(err.Error(), want) != 1 {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestSuggestionsKeepTheShorthand(t *testing.T) {
	for line, want := range map[string]string{
		"export a.csv b.csv out/ --where x":                 "clinkctl export a.csv b.csv out/ --where x",
		"plan --table t postgres://etl:secret@db/shop out/": "clinkctl export postgres://etl@db/shop out/ --table t",
		"export --to out/ --from a.csv":                     "clinkctl export a.csv out/",
		"mirror env:PG env:PG2 --name shop":                 "clinkctl mirror env:PG env:PG2 --name shop",
		"position env:PG env:PG2 --mirror":                  "clinkctl mirror env:PG env:PG2",
		"export --from-command true --from-format csv out/": `clinkctl export out/ --from-command "${CLINKCTL_FROM_COMMAND:?}" --from-format csv`,
	} {
		a, cmd, o, err := parseLine(t, line)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		a.describeJob(cmd, o)
		if got := a.given.Run().String(); got != want {
			t.Errorf("%s:\n got %s\nwant %s", line, got, want)
		}
	}
}

func TestShorthandHelpFitsTwoScreens(t *testing.T) {
	for name, flags := range shorthandFlags {
		code, help, _ := call(name, "--help")
		if code != 0 || strings.Count(help, "\n") > 48 || regexp.MustCompile(`.{81}`).MatchString(help) {
			t.Errorf("%s --help: exit %d:\n%s", name, code, help)
		}
		if examples := strings.Index(help, "\n  clinkctl "); examples < 0 || strings.Count(help[:examples], "\n") > 3 {
			t.Errorf("%s --help does not start with examples", name)
		}
		for _, f := range flags {
			if !strings.Contains(help, "\n  --"+f.name+" ") {
				t.Errorf("%s has no flag --%s", name, f.name)
			}
		}
	}
}
