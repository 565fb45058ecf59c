//go:build integration

package s3_test

import (
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/s3"
)

func TestOutageLaws(t *testing.T) {
	client, env := realServer(t)
	name, err := createBucket(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	for variable, value := range env {
		t.Setenv(variable, value)
	}

	harness.OutageLaws(t, harness.RemoteStore{
		Server: strings.TrimPrefix(env["AWS_ENDPOINT_URL"], "http://"),
		Backend: func(sleep harness.SleepFunc) stage.Backend {
			return s3.Backend(s3.Env{Random: rand.Reader, Now: time.Now, Sleep: sleep})
		},
		Locate: func(address string) (string, map[string]any) {
			return "s3://" + name, map[string]any{"endpoint": "http://" + address}
		},
	})
}
