package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/webhook"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// alertTimeout bounds all of a command's calls together.
const alertTimeout = 5 * time.Second

// alerts is what a run command reports when it ends, and where.
type alerts struct {
	failure, success []alertURL
	onlyText         bool   // notify.body is text
	file             string // stands for a job whose name is unknown
	report           report // of the runs, once they have ended
}

type alertURL struct {
	setting string
	number  int // in the setting's list, from 1
	url     string
}

// readAlerts reads the notify setting, even of a job that is otherwise invalid. s is nil if the
// settings could not be read; --set may still have some.
func (a *app) readAlerts(cmd *cobra.Command, s *config.Settings) {
	if s == nil {
		s, _ = a.readSettings("", cmd.Flags(), nil) // the command has failed already
	}
	if s == nil {
		return
	}

	a.alerts.failure = a.alertURLs(s, "notify.failure")
	a.alerts.success = a.alertURLs(s, "notify.success")
	a.alerts.onlyText = config.ValueAt(s.Values, "notify.body") == "text"
	if a.shorthand == nil {
		a.alerts.file = cmd.Flags().Arg(0)
	}
	a.jobName = job.NameOf(s.Values, a.alerts.file)

	if detach, _ := cmd.Flags().GetBool(detachFlag); detach && s.Values["notify"] != nil {
		message.Warnf("no_effect", "with --detach, notify reports only a failure to start the workflow").Log(a.log)
		a.alerts.success = nil
	}
}

// alertURLs returns the URLs of a notify setting. They are resolved before the export, so that an
// unset variable causes a warning on every run, and not only when the alert is needed.
func (a *app) alertURLs(s *config.Settings, setting string) (urls []alertURL) {
	targets, _ := webhook.Parse(config.ValueAt(s.Values, setting)) // decoding the job reports the error
	for i, target := range targets {
		url, err := target.URL(a.wiring.Getenv)
		if err != nil {
			message.Warnf("alert_failed", "ignoring an alert").Log(a.log, "setting", setting, "number", i+1, "error", err)
			continue
		}
		urls = append(urls, alertURL{setting, i + 1, url})
	}
	return urls
}

// sendAlerts reports the end of the command. A failed call is only a warning.
func (a *app) sendAlerts(r report) {
	urls := a.alerts.failure
	if r.Code == outcome.Done {
		urls = a.alerts.success
	}
	if len(urls) == 0 || r.Code == codeClosedPipe {
		return
	}

	body, _ := json.Marshal(a.alerts.body(cmp.Or(a.jobName, a.alerts.file), r)) // it has only strings and integers
	ctx, cancel := context.WithTimeout(context.Background(), alertTimeout)
	defer cancel()

	var calls sync.WaitGroup
	for _, to := range urls {
		calls.Go(func() {
			if err := webhook.Post(ctx, to.url, body); err != nil {
				message.Warnf("alert_failed", "cannot send an alert").Log(a.log, "setting", to.setting, "number", to.number, "error", err)
			}
		})
	}
	calls.Wait()
}
