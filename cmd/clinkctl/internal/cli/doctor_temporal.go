package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/command/doctor"
	"github.com/clinkctl/clinkctl/stage"
)

// Temporal chooses the worker for each question, so doctor repeats it until all have answered.
const (
	maxQuestions  = 12
	answerTimeout = 30 * time.Second
)

// examineCluster checks that Temporal is there, and that its workers could run the job.
func examineCluster(ctx context.Context, a *app, e *pipeline.Engine, o request) doctor.Examined {
	x := doctor.Examined{Role: "temporal", At: o.temporal.Address}
	var workers []int
	scheduler, err := dialTemporal(a, *o.temporal)
	if err == nil {
		defer scheduler.Close()
		workers, err = scheduler.Workers(ctx)
	}
	if !x.Try("connection", err, "check --temporal and the other --temporal-* flags") {
		return x
	}

	if len(workers) == 0 {
		x.Fail("workers", "none is polling the task queue "+o.temporal.TaskQueue, "start clinkctl worker with the same --temporal flags")
		return x
	}

	answers, err := askWorkers(ctx, a, e, o, scheduler, len(workers))
	if len(answers) == 0 {
		x.Fail("workers", fmt.Sprint("none has answered: ", err), "check that the workers are running and have a free task slot")
		return x
	}
	x.Pass("workers", fmt.Sprintf("%s polled recently, and %d answered", ui.Plural(int64(len(workers)), "worker", "workers"), len(answers)))
	addAnswers(&x.Diagnosis, answers)
	return x
}

// askWorkers returns each worker's problem, which is "" if it has none.
func askWorkers(ctx context.Context, a *app, e *pipeline.Engine, o request, scheduler wiring.Scheduler, workers int) (map[string]string, error) {
	answers := map[string]string{}
	for n := 0; n < maxQuestions && len(answers) < workers; n++ {
		export, err := submitExport(a, e, o) // a worker remembers the submissions that it has declined
		if err != nil {
			return answers, err
		}

		ctx, cancel := context.WithTimeout(ctx, answerTimeout)
		answer, err := e.Node().AskWorker(ctx, export.Submission, func(ctx context.Context, task cluster.TaskRef) error {
			return scheduler.Dispatch(ctx, export, task)
		})
		cancel()
		if err != nil {
			return answers, err
		}
		answers[answer.Worker] = answer.Problem
	}
	return answers, nil
}

// addAnswers adds a check for each worker. A worker's problem is a failure only if no worker can run
// the job, because a worker that cannot run it leaves it to the others.
func addAnswers(d *stage.Diagnosis, answers map[string]string) {
	const fix = "give that worker the variables, credentials, --allow list and version that the job needs"
	someCan := slices.Contains(slices.Collect(maps.Values(answers)), "")
	for _, worker := range slices.Sorted(maps.Keys(answers)) {
		name := strings.TrimSpace("worker " + worker)
		switch problem := answers[worker]; {
		case problem == "":
			d.Pass(name, "it can open the source and the destinations")
		case someCan:
			d.Warn(name, problem, fix)
		default:
			d.Fail(name, problem, "correct any failure above, and "+fix)
		}
	}
}
