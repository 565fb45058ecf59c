package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestCheck(t *testing.T) {
	runs := night()
	problems := runProblems(runs)
	if len(problems) != 2 || problems[0].Code != outcome.Incomplete || problems[1].Code != outcome.NeedsIntervention {
		t.Errorf("the problems are %+v", problems)
	}
	if want := "invoices 2026-11-30: stopped (decided), started 30m0s ago, 2 files pending: clinkctl resume 20261130t013000z7f3a9c1e"; problems[0].Text != want {
		t.Errorf("it says %q", problems[0].Text)
	}
	now := runs[1].Ended.Add(26 * time.Hour)
	for most, want := range map[time.Duration]string{
		25 * time.Hour: "[orders: last success was 1d2h ago, which exceeds --max-age 1d1h a-partner-with-a-long-name-for-its-daily-files: no success since its first run 2d2h ago, which exceeds --max-age 1d1h]",
		26 * time.Hour: "[a-partner-with-a-long-name-for-its-daily-files: no success since its first run 2d2h ago, which exceeds --max-age 1d2h]",
		99 * time.Hour: "[]",
	} {
		var texts []string
		for _, p := range overdueJobs(runs, most, now, func(string) string { return "" }) {
			texts = append(texts, p.Text)
		}
		if got := fmt.Sprint(texts); got != want {
			t.Errorf("with %v it is %s", most, got)
		}
	}
}

func TestCheckWaitsForTemporalToReplaceCoordinator(t *testing.T) {
	died := time.Unix(1796002200, 0)
	for since, want := range map[time.Duration]int{2 * time.Minute: 0, time.Hour: 1} {
		r := Run{Job: "j", State: stateReading, Code: outcome.Incomplete, Next: "clinkctl resume", Workflow: &runstate.Workflow{ID: "w"}}
		r.awaitWorker(died, died.Add(since))
		if problems := runProblems([]Run{r}); len(problems) != want || want > 0 && !strings.Contains(problems[0].Text, "no worker has taken over workflow w") {
			t.Errorf("after %v: %v", since, problems)
		}
	}
}
