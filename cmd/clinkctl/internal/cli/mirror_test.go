package cli

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// decodeFlags decodes a job without connecting. file may be "".
func decodeFlags(t *testing.T, file, flags string, loose bool) (*job.Job, error) {
	t.Helper()
	a := &app{wiring: production.Wiring(), console: console{log: slog.New(slog.DiscardHandler)}}
	a.wiring.Environ = func() []string {
		return []string{"PG=postgres://etl:secret@db/shop", "PG2=postgresql://db/reports", "MY=mariadb://db/shop", "MY2=mysql://db/reports", "DIR=/lake/{table}/"}
	}
	cmd := newPlanCommand(a)
	if err := cmd.ParseFlags(strings.Fields(flags)); err != nil {
		t.Fatal(err)
	}
	s, err := a.readSettings(file, cmd.Flags(), runOptions())
	if err != nil {
		t.Fatal(err)
	}
	env := a.jobEnv()
	env.Loose = loose
	return s.Decode(env)
}

// Each job must also have the plan, and so the identity, of the one that spells its defaults out.
func TestMirrorDefaults(t *testing.T) {
	const (
		all      = "source.tables=*.* "
		named    = "sinks.0.table={schema}.{table} "
		upserts  = "sinks.0.mode=upsert "
		log      = "incremental=changes "
		slot     = log + "create_slot=true "
		follow   = "on_schema_change=follow "
		postpone = follow + "on_table_error=postpone "
		yield    = "yield_after=5s "
		many     = "source.skip_work_tables=true name=tables-NAME "
		steps    = "commit=checkpoint "
		patient  = steps + "postpone_after=1h "
		keep     = "keep_definitions=true"
		rest     = postpone + yield + many + patient + keep
		postgres = "--from env:PG --to env:PG2 "
	)
	for flags, want := range map[string]string{
		postgres:                                all + named + upserts + slot + rest,
		"--from env:PG --to env:MY2":            all + "sinks.0.table={table} " + upserts + slot + rest,
		"--from env:MY --to env:PG2":            "source.tables=* " + named + upserts + log + rest,
		"--from env:MY --to mysql://db/reports": "source.tables=* sinks.0.table={table} " + upserts + log + rest,
		postgres + "--exclude-tables tmp_*":     all + named + upserts + slot + rest,
		postgres + "--set sinks.1.to=env:DIR":   all + named + upserts + slot + rest,
		postgres + "--from-table sales.orders":  "sinks.0.table=sales.orders " + upserts + slot + follow + yield + steps + keep,
		postgres + "--on-schema-change add":     all + named + upserts + slot + yield + many + steps,
		postgres + "--cursor id --lag 1m":       all + named + upserts + postpone + yield + many + keep,
		postgres + "--mode replace":             all + named + postpone + yield + many + keep,
		postgres + "--create-slot=false":        all + named + upserts + log + rest,
		postgres + "--create-table=false":       all + named + upserts + slot + postpone + yield + many + patient,
		postgres + "--set on_table_error=fail":  all + named + upserts + slot + follow + yield + many + steps + keep,
		postgres + "--set yield_after=0s":       all + named + upserts + slot + postpone + many + patient + keep,

		"--from env:PG --to env:PG --from-tables public.* --table copy.{table}": upserts + slot + rest,
	} {
		mirror, err := decodeFlags(t, "", flags+" --mirror", false)
		if err != nil {
			t.Errorf("%s: %v", flags, err)
			continue
		}
		var got []string
		for _, d := range mirror.Mirror {
			got = append(got, fmt.Sprintf("%s=%v", d.Path, d.Value))
		}
		if generatedName.ReplaceAllString(strings.Join(got, " "), "-NAME") != strings.TrimSpace(want) {
			t.Errorf("%s:\n got %s\nwant %s", flags, got, want)
		}
		spelled, err := decodeFlags(t, "", flags+" --set "+strings.Join(got, " --set "), false)
		if err != nil || !reflect.DeepEqual(spelled.Plan, mirror.Plan) {
			t.Errorf("%s: the plan differs from that of its settings: %v", flags, err)
		}
	}
}

func TestMirrorReportsOneProblem(t *testing.T) {
	for flags, want := range map[string]string{
		"--from in.csv --to env:PG2":                                     "needs the URL of a PostgreSQL, MySQL or MariaDB database",
		"--from sqlite://shop.db --to env:PG2":                           "needs the URL of a PostgreSQL",
		"--from-command true --to env:PG2":                               "needs the URL of a PostgreSQL",
		"--to env:PG2":                                                   "source.path: is missing",
		"--from env:PG":                                                  "sinks: is missing",
		"--from env:UNSET --to env:PG2":                                  "UNSET is not set",
		"--from env:PG --to env:UNSET":                                   "set the environment variable UNSET",
		"--from env:PG --to env:DIR":                                     "to export changes to files",
		"--from env:PG --to env:PG2 --query q":                           "cannot be used with source.query",
		"--from env:PG --to env:PG2 --from-table Orders":                 "cannot derive the destination's table",
		"--from mysql://db --to env:PG2":                                 "needs a database in the source's URL",
		"--from env:PG --to mysql://db/":                                 "needs a database in the destination's URL",
		"--from env:PG --to postgres://other@db/shop":                    "the source's own database",
		"--from env:MY --to env:MY --table copy_{table}":                 "the source's own database",
		"--from env:PG --to env:PG --from-tables public.*":               "the source's own database",
		"--from env:MY --to env:PG2 --create-slot":                       "applies only to a PostgreSQL source",
		"--from env:PG --to env:PG2 --set sinks.0.postgres.two_phase=on": "mirror: with its default sinks.0.table: {schema}.{table}: two_phase",
	} {
		_, err := decodeFlags(t, "", flags+" --mirror", false)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want only %q", flags, err, want)
		}
	}
}

func TestMirrorInJobFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "shop.yaml")
	if err := os.WriteFile(file, []byte("mirror: true\nsource: {path: 'env:MY'}\nsinks: [{to: 'env:PG2'}]\ntables: [{match: orders, where: id > 0}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	whole, err := decodeFlags(t, file, "", false)
	if err != nil || !whole.Plan.Rules[0].Sinks[0].Mirrors() {
		t.Fatalf("the entry's table is no mirror: %v", err)
	}
	// Commands such as history read the destination without the source's URL, and resume may have neither.
	loose, err := decodeFlags(t, file, "--from env:UNSET", true)
	if err != nil || loose.Plan.Sinks[0].To != whole.Plan.Sinks[0].To {
		t.Errorf("without the source, the destination differs: %v", err)
	}
	if _, err := decodeFlags(t, file, "--from env:UNSET --to env:UNSET", true); err != nil {
		t.Error(err)
	}
	if plain, err := decodeFlags(t, file, "--mirror=false", false); err != nil || plain.Plan.CapturesChanges() {
		t.Errorf("--mirror=false has kept the defaults: %v", err)
	}
}
