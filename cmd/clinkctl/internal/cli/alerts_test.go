package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/webhook"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

func TestAlerts(t *testing.T) {
	calls := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		calls <- r.Method + " " + r.URL.Path + " " + string(body)
	}))
	defer server.Close()
	t.Setenv("HOOK", server.URL+"/failure")
	run := nightly(t, map[string]string{"a.csv": "id\n1\n", "b.csv": "id\n2\n", "bad.csv": "id\nPRIVATE\n", "<!channel>@everyone.csv": "id\nPRIVATE\n", "header.csv": "PRIVATE\n1\n"})
	const job = "run --name j --from {key}.csv --columns id:int64 --to out/ "
	notify := " --set notify.failure=env:HOOK --set notify.success=" + server.URL + "/success"
	run(0, job+"--key a")
	run(0, job+"--keys a,b --dry-run"+notify)
	for _, c := range []struct {
		code       int
		line, says string
	}{
		{0, job + "--key a", `"already":true`},
		{0, job + "--keys a,b", `j succeeded\nkeys: 1 committed, 1 already committed, 0 failed, 0 not started\nj b: committed 1 row`},
		{0, "run --from a.csv --to -", "succeeded"},
		{65, job + "--key bad", "bad.csv"},
		{65, job + "--keys a,bad,header", `"failed":["bad","header"]`},
		{65, "run --from bad.csv --columns id:int64 --to -", "invalid data"},
		{1, job + "--key missing", "j failed with exit code 1: key missing: source: file does not exist"},
		{1, job + "--keys x,y,z", "keys x, y, z: source: file does not exist"},
		{4, job + "--key b", "keys bad, header, missing, x, y, z: the export failed"},
		{0, job + "--key b --set on_incomplete=warn", "j is incomplete: keys bad, header, missing, x, y, z: the export failed"},
		{65, "run --from <!channel>@everyone.csv --columns id:int64 --to chat/ --set notify.body=text", "/‹!channel›@ everyone.csv"},
		{64, "run --from a.csv --to env:LAKE/orders", "env:NAME takes the whole location"},
		{1, "run --from-command cat<bad.csv>&2;false --from-format csv --to c/", "exit code 1"},
		{64, job + "--key a --subtasks many", "subtasks"},
		{64, "run missing.yaml", "read job file"},
	} {
		run(c.code, c.line+notify)
		if len(calls) != 1 {
			t.Fatalf("%s: %d calls", c.line, len(calls))
		}
		got, start := <-calls, `POST /failure {"text":`
		if c.code == 0 {
			start = `POST /success {"text":`
		}
		if !strings.HasPrefix(got, start) || !strings.Contains(got, c.says) || strings.Contains(got, "PRIVATE") {
			t.Errorf("%s: want %s and no row in %s", c.line, c.says, got)
		}
	}
}

func TestTextAlertIsBounded(t *testing.T) {
	r := report{Code: outcome.NeedsIntervention, Results: make([]outcome.Result, 400)}
	for i := range 400 {
		r.Verdict = r.Verdict.With(health.Finding{Kind: health.MissingTable, Table: fmt.Sprint(i, strings.Repeat("é", 200)), Cause: "it is gone"})
	}
	body, err := json.Marshal(alerts{onlyText: true}.body("j", r))
	var fields map[string]string
	if err := errors.Join(err, json.Unmarshal(body, &fields)); err != nil || len(fields) != 1 || len(body) > 2000 || !strings.Contains(fields["text"], " and 397 more): it is gone") {
		t.Errorf("%v, %d bytes: %s", err, len(body), body)
	}
}

func TestFailedAlertsWarnWithoutTheirURL(t *testing.T) {
	server := httptest.NewServer(http.RedirectHandler("/", http.StatusFound))
	defer server.Close()
	url := server.URL + "/SECRET"
	run := nightly(t, map[string]string{"a.csv": "id\n1\n"})
	const job = "run --from-command cat<a.csv --to out/ --state state --set notify"
	text := run(0, job+".success="+url+" --key 1", "cannot send an alert", "302")
	text += run(0, job+".failure=env:UNSET_HOOK --key 2", "ignoring an alert")
	text += run(64, job+"="+url, "set notify.failure")
	text += run(64, job+".failure=host/SECRET", "must be an http")
	text += run(64, job+".failed="+url, "unknown")

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if err := webhook.Post(expired, url, nil); err == nil || err.Error() != "the server did not answer in time" {
		t.Errorf("after the deadline: %v", err)
	}
	server.Close()
	text += run(65, job+".failure="+url+" --keys a --min-rows 2", "connection refused", "next: clinkctl run")
	err := filepath.WalkDir(".", func(name string, _ fs.DirEntry, err error) error {
		stored, _ := os.ReadFile(name) // empty for a directory
		text += string(stored)
		return err
	})
	if err != nil || strings.Contains(text, "SECRET") {
		t.Errorf("error %v, or the URL in: %s", err, text)
	}
}

func TestAlertsAndStatusNameTheSameCause(t *testing.T) {
	causes := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var alert report
		if err := json.NewDecoder(r.Body).Decode(&alert); err != nil {
			t.Error(err)
		}
		causes <- alert.Verdict.Findings[0].Cause
	}))
	defer server.Close()
	t.Setenv("DB_PASSWORD_COMMAND", "false")
	database := "postgres://u@" + server.Listener.Addr().String() + "/db?password_command=env:DB_PASSWORD_COMMAND"
	run := nightly(t, map[string]string{"a.csv": "id\n1\n", "taken.csv": "", "fails": "exit 22", "hangs": "sleep 600"})

	for i, c := range []struct {
		code         int
		flags, cause string
	}{
		{1, "--from-command sh<fails --from-format csv --to o/", "the command failed: exit status 22"},
		{1, "--from " + database + " --from-table t --to o/", "the password_command has failed"},
		{1, "--from-command sh<hangs --from-format csv --to o/ --timeout 1s", "the command was stopped: --timeout expired"},
		{64, "--from a.csv --to taken.csv --key k", "the output file already exists"},
		{64, "--from a.csv --to o/ --type other:int64", "the columns have changed or do not match"},
	} {
		run(c.code, fmt.Sprintf("run --name j%d %s --set notify.failure=%s", i, c.flags, server.URL))
		got := <-causes
		if !strings.HasSuffix(got, c.cause) {
			t.Errorf("%s: the alert has the cause %q, want %q", c.flags, got, c.cause)
		}
		run(0, fmt.Sprintf("status j%d --json", i), fmt.Sprintf(`"cause": %q`, got))
	}
}
