package cli

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/pem"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/setting"
)

const misplaced = "hunter2"

// fileContents are credential files as CI systems keep them in variables.
var fileContents = []string{
	"-----BEGIN PRIVATE KEY-----\n" + misplaced + "\n-----END PRIVATE KEY-----\n",
	"-----BEGIN PRIVATE KEY----- " + misplaced + " -----END PRIVATE KEY-----",
	`{"type": "service_account", "private_key": "` + misplaced + `"}`,
	misplaced + base64.StdEncoding.EncodeToString(make([]byte, 90)),
}

// closedServers has, for each backend that reads secrets, the flags of a sink on a closed port.
var closedServers = map[string]string{
	"s3":      "--to s3://bucket/x --set sinks.0.s3.endpoint=https://127.0.0.1:1",
	"gcs":     "--to gs://bucket/x --set sinks.0.gcs.endpoint=https://127.0.0.1:1",
	"azure":   "--to az://bucket/x --set sinks.0.azure.endpoint=https://127.0.0.1:1/account",
	"hdfs":    "--to hdfs://127.0.0.1:1/x",
	"webhdfs": "--to webhdfs://127.0.0.1:1/x --set sinks.0.webhdfs.tls=true",
	"sftp":    "--to sftp://user@127.0.0.1:1/x",
	"kafka":   "--to kafka://user@127.0.0.1:1/topic",
	"iceberg": "--to iceberg+http://127.0.0.1:1 --table a.b",
}

// checkHidden runs a command, and fails if the secret is in its output or in any file that it wrote.
// Unless the command is plan, it must exit 64 and name the setting.
func checkHidden(t *testing.T, name string, args ...string) {
	t.Helper()
	if args[0] == "run" {
		args = append(args, "--events", "events.ndjson", "--state", "state")
	}
	code, stdout, stderr := call(args...)
	isRejected := code == 64 && strings.Contains(stderr, name)
	if strings.Contains(stdout+stderr, misplaced) || args[0] != "plan" && !isRejected {
		t.Errorf("%q: exit code %d, want 64 with %s and without the secret:\n%s%s", args, code, name, stdout, stderr)
	}
	err := filepath.WalkDir(".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(file)
		if strings.Contains(string(data), misplaced) {
			t.Fatalf("%q wrote the secret to %s", args, file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func writeEncryptedKey(t *testing.T, file string) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	block, err := ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte("passphrase"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestSecretInPlaceOfOption(t *testing.T) {
	inEmptyDir(t)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	writeEncryptedKey(t, "key")
	tested := 0
	for _, backend := range production.Wiring().Backends {
		for _, key := range backend.Options {
			var values []string
			switch {
			case key.Resource == setting.File:
				values = fileContents
			case key.Resource == setting.Secret && slices.Contains(key.Takes, setting.Pairs):
				values = []string{"[Authorization=env:" + misplaced + "]"}
			case key.Resource == setting.Secret:
				values = []string{misplaced, "env:" + misplaced, "env:p@ss " + misplaced, "file:" + fileContents[0]}
			}
			for _, value := range values {
				if closedServers[backend.Name] == "" {
					t.Fatalf("add %s to closedServers", backend.Name)
				}
				args := strings.Fields("--from in.csv " + closedServers[backend.Name])
				args = append(args, "--set", "sinks.0."+backend.Name+"."+key.Path+"="+value)
				if key.Path == "key_passphrase" { // which is read only if it is needed
					args = append(args, "--set", "sinks.0.sftp.key_file=key")
				}
				name := strings.TrimSuffix(key.Path, "s")
				checkHidden(t, name, append([]string{"run"}, args...)...)
				if !strings.HasPrefix(value, "env:") || backend.Name != "sftp" {
					continue // plan would wait for the closed port
				}
				checkHidden(t, name, append([]string{"plan"}, args...)...)
				tested++
			}
		}
	}
	if tested == 0 {
		t.Error("no option was tested")
	}
}

func TestSecretInPlaceOfPath(t *testing.T) {
	inEmptyDir(t)
	for _, content := range fileContents {
		escaped := url.PathEscape(content)
		checkHidden(t, "key_file", "run", "--from", "sftp://user@127.0.0.1:1/a.csv", "--to", "out", "--set", "source.sftp.key_file="+content)
		checkHidden(t, "sslkey", "run", "--from", "postgres://127.0.0.1:1/db?sslkey="+escaped, "--from-table", "t", "--to", "out")
		checkHidden(t, "ssl-key", "run", "--from", "in.csv", "--to", "mysql://127.0.0.1:1/db?ssl-key="+escaped, "--table", "t", "--mode", "replace")
		checkHidden(t, "--temporal-tls-key", "run", "--from", "in.csv", "--to", "out", "--temporal", "127.0.0.1:1",
			"--temporal-tls-cert", "cert.pem", "--temporal-tls-key="+content)
	}
	checkHidden(t, "--temporal-api-key", "run", "--from", "in.csv", "--to", "out", "--temporal", "127.0.0.1:1", "--temporal-api-key", "env:"+misplaced)
}

func TestSecretInPathVariable(t *testing.T) {
	flags := map[string]string{"PGSSLKEY": "--to postgres://127.0.0.1:1/db?sslmode=require&sslcert=in.csv --table t"}
	for _, backend := range production.Wiring().Backends {
		variable := map[string]string{"gcs": "GOOGLE_APPLICATION_CREDENTIALS", "s3": "AWS_WEB_IDENTITY_TOKEN_FILE",
			"azure": "AZURE_FEDERATED_TOKEN_FILE"}[backend.Name]
		if variable != "" && len(backend.Options) > 0 { // the slim build has only placeholders for some
			flags[variable] = closedServers[backend.Name]
		}
	}
	for variable, sink := range flags {
		t.Run(variable, func(t *testing.T) {
			inEmptyDir(t)
			t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			t.Setenv("AWS_ACCESS_KEY_ID", "")
			t.Setenv("AZURE_TOKEN_CREDENTIALS", "WorkloadIdentityCredential") // never the metadata service
			for _, content := range fileContents {
				t.Setenv(variable, content)
				checkHidden(t, variable, strings.Fields("run --from in.csv "+sink)...)
			}
		})
	}
}
