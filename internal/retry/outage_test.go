package retry

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestServerWaitsOnlyForAnOutage(t *testing.T) {
	errDown, errDenied := errors.New("down"), errors.New("denied")
	brief := Policy{Backoff: Steps(), Retryable: func(err error) bool { return err == errDown }}

	synctest.Test(t, func(t *testing.T) {
		server := new(Servers).At("store")
		for _, step := range []struct {
			name        string
			downFor     time.Duration
			then, want  error
			least, most time.Duration
		}{
			{name: "wrong address", downFor: time.Hour, want: errDown},
			{name: "wrong credentials", then: errDenied, want: errDenied},
			{name: "short outage", downFor: 35 * time.Second, least: 35 * time.Second, most: 40 * time.Second},
			{name: "long outage", downFor: time.Hour, want: errDown, least: Outage, most: Outage + 5*time.Second},
			{name: "cleanup", downFor: time.Hour, want: errDown},
			{name: "recovery"},
			{name: "next outage", downFor: time.Second, least: time.Second, most: 5 * time.Second},
		} {
			start := time.Now()
			err := server.Do(t.Context(), brief, func() error {
				if time.Since(start) < step.downFor {
					return errDown
				}
				return step.then
			})
			if took := time.Since(start); err != step.want || took < step.least || took > step.most {
				t.Errorf("%s: %v after %s", step.name, err, took)
			}
		}
	})
}
