package cli

import (
	"errors"
	"net"
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/modetest"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// TestUnsupportedModesAreRefused checks the empty cells of the manual's table of modes. The long
// stages named modes check all cells on real servers.
func TestUnsupportedModesAreRefused(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("TEST_SECRET", "dGVzdA==")
	backends := production.Wiring().Included()
	for _, b := range backends {
		t.Run(b.Name, func(t *testing.T) {
			t.Parallel()
			dir, address := t.TempDir(), unusedAddress(t)
			sink, known := sinksAt(dir, address)[b.Name]
			if !known {
				t.Fatal("add the backend to sinksAt")
			}
			for _, m := range modetest.All() {
				if m.Supports(b) || m.Warns(b) || m.Connects {
					continue
				}
				job := modetest.Job{Mode: m, Backend: b, Sink: sink, Dir: dir, Postgres: "postgres://" + address + "/db"}
				if err := errors.Join(os.WriteFile(dir+"/job.yaml", []byte(job.File()), 0o600), os.WriteFile(dir+"/1.csv", []byte("id,part,n\n1,x,1\n"), 0o600)); err != nil {
					t.Fatal(err)
				}
				code, _, stderr := call(job.Command("x")...)
				if code != 64 || m.Alternative(stderr, b, backends) == "" {
					t.Errorf("%s: want exit code 64 and an alternative, got %d: %s", m.Name, code, stderr)
				}
			}
		})
	}
}

func sinksAt(dir, address string) map[string]modetest.Sink {
	type options = map[string]any
	endpoint := "http://" + address
	return map[string]modetest.Sink{
		"file":      {To: dir + "/out/"},
		"s3":        {To: "s3://bucket/out/", Options: options{"endpoint": endpoint}},
		"gcs":       {To: "gs://bucket/out/", Options: options{"endpoint": endpoint, "anonymous": true}},
		"azure":     {To: "az://bucket/out/", Options: options{"endpoint": endpoint + "/test", "account": "test", "account_key": "env:TEST_SECRET"}},
		"hdfs":      {To: "hdfs://" + address + "/out/"},
		"webhdfs":   {To: "webhdfs://" + address + "/out/"},
		"sftp":      {To: "sftp://clink@" + address + "/out/", Options: options{"password": "env:TEST_SECRET"}},
		"iceberg":   {To: "iceberg+" + endpoint, Table: "shop.t"},
		"postgres":  {To: "postgres://" + address + "/db", Table: "t"},
		"mysql":     {To: "mysql://clink@" + address + "/db", Table: "t"},
		"sqlite":    {To: "sqlite://" + dir + "/shop.db", Table: "t"},
		"cassandra": {To: "cassandra://" + address + "/shop", Table: "t"},
		"redis":     {To: "redis://" + address, Table: "t"},
		"kafka":     {To: "kafka://" + address + "/t"},
	}
}

// unusedAddress returns a loopback address. The test fails if anything connects to it.
func unusedAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			t.Error("a command connected to the server")
			_ = conn.Close()
		}
	}()
	t.Cleanup(func() {
		_ = listener.Close()
		<-done
	})
	return listener.Addr().String()
}
