//go:build slim

package local_test

import (
	"net"
	"strings"
	"testing"
)

func TestSlimBuildOmitsBackends(t *testing.T) { runScripts(t, "testdata/slim") }

func TestSlimBuildOmitsTemporal(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	sh := exampleShell(t)
	for _, command := range []string{"worker", "run --from s3://lake/in.csv --to s3://lake/out/ --state sink --key k"} {
		out := sh("clinkctl " + command + " --temporal " + server.Addr().String() + " || test $? = 64")
		if !strings.Contains(out, "no Temporal support; install the full build") {
			t.Errorf("%s: got %s", command, out)
		}
	}
}
