package cli

import (
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestJobArguments(t *testing.T) {
	p := plan.Plan{Identity: &runstate.JobIdentity{Variables: map[string]string{"region": "eu", "token": plan.HideValue("hunter2")}}}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"my job.yaml", "--json", "--state", "s", "--key", "k"}, `'my job.yaml'`},
		{[]string{"--from", "a*.csv", "--from", "b.csv", "--null=-", "--create-table"}, `--from 'a*.csv' --from b.csv --create-table --null=-`},
		{[]string{"--create-table=false", "--overwrite"}, `--create-table=false --overwrite`},
		{[]string{"--from", "env:URL", "--to", "postgres://u@h:5432/db"}, `--from env:URL --to postgres://u@h:5432/db`},
		{[]string{"--from", "postgres://u:hunter2@h:5432/db?sslmode=disable"}, `--from 'postgres://u@h:5432/db?sslmode=disable'`},
		{[]string{"--from", "postgres://u:1234@h/db"}, `--from postgres://u@h/db`},
		{[]string{"--from", "postgres://u:hunter@2@h/db"}, `--from postgres://u@h/db`},
		{[]string{"--from", "postgres://h/db?password=hunter2&sslpassword=hunter2&user=u"}, `--from 'postgres://h/db?user=u'`},
		{[]string{"--to", "redis://:hunter2@h/0"}, `--to redis://h/0`},
		{[]string{"--from", "postgres://u:12/hunter2@h/db"}, `--from "${CLINKCTL_FROM:?}"`},
		{[]string{"--from", "postgres://u:a@b/hunter2@h/db"}, `--from "${CLINKCTL_FROM:?}"`},
		{[]string{"--from", "postgres://h/db?p%61ssword=hunter2"}, `--from "${CLINKCTL_FROM:?}"`},
		{[]string{"--from-command", "dump -phunter2"}, `--from-command "${CLINKCTL_FROM_COMMAND:?}"`},
		{[]string{"--set", "Source.Command=[dump, -phunter2]"}, `--set Source.Command="${CLINKCTL_VAR_SOURCE_COMMAND:?}"`},
		{[]string{"--set", "source.command.1=-phunter2"}, `--set source.command.1="${CLINKCTL_VAR_SOURCE_COMMAND_1:?}"`},
		{[]string{"--set", "source={command: dump -phunter2}"}, `--set source="${CLINKCTL_VAR_SOURCE:?}"`},
		{[]string{"--set", "sinks.1={to: 'mysql://u:hunter2@h/db'}"}, `--set sinks.1="${CLINKCTL_VAR_SINKS_1:?}"`},
		{[]string{"--set", "sinks.1.to=mysql://u:hunter2@h/db"}, `--set sinks.1.to=mysql://u@h/db`},
		{[]string{"--set", "vars={token: hunter2}"}, `--set vars="${CLINKCTL_VAR_VARS:?}"`},
		{[]string{"--set", "vars.token=hunter2"}, `--set vars.token="${CLINKCTL_VAR_TOKEN:?}"`},
		{[]string{"--var", "region=eu", "--var", "day=2026-01-01", "--var", "token=hunter2"}, `--var region=eu --var day=2026-01-01 --var token="${CLINKCTL_VAR_TOKEN:?}"`},
		{[]string{"--temporal-api-key", "hunter2"}, `--temporal-api-key "${CLINKCTL_TEMPORAL_API_KEY:?}"`},
		{[]string{"--temporal-api-key", "env:KEY"}, `--temporal-api-key env:KEY`},
	} {
		a := &app{}
		a.wiring.Environ = func() []string { return nil }
		cmd := newRunCommand(a)
		if err := cmd.ParseFlags(c.args); err != nil {
			t.Fatal(err)
		}
		if got := a.jobArguments(cmd, p, "overwrite", "temporal-api-key").Words().String(); got != c.want {
			t.Errorf("%q:\n got %s\nwant %s", c.args, got, c.want)
		}
	}
}
