//go:build integration && !slim && unix

package temporal_test

import (
	"strings"
	"testing"
)

func TestWorkerReadsOnlyAllowedVariables(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.Env["SALT"], c.Env["OTHER"] = "PEPPER", "PEPPER"
	c.startAllowing(0, "s3://"+c.bucket+",env:SALT")
	c.run("k", shortLease, "--where=getenv('OTHER') <> ''").Exits(64, "").Says("does not allow env:OTHER")
	c.Env["SALT"] = "changed"
	c.run("k", shortLease, "--where=getenv('SALT') <> ''").Exits(64, "").Says("has another value")
	c.Env["SALT"] = "PEPPER"
	c.run("k", "--where=length(getenv('SALT')) = 6").Exits(0, "")
	c.assertExported("k")
	if log := c.workers[0].Err.String(); strings.Contains(log, "PEPPER") {
		t.Errorf("the worker logged the value:\n%s", log)
	}
}

func TestUnrestrictedWorkerRefusesGetenv(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.Env["SALT"] = "PEPPER"
	c.startWorker(0)
	c.run("k", shortLease, "--where=getenv('SALT') <> ''").Exits(64, "").Says("does not allow env:SALT")
	c.assertNothingWritten()
}
