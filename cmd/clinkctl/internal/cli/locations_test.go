package cli

import (
	"os"
	"strings"
	"testing"
)

// password is numeric, because a password of digits is the hardest to tell from a port.
const password = "48151623"

// inEmptyDir changes to a new directory that holds only in.csv, and keeps the state elsewhere.
func inEmptyDir(t *testing.T) {
	t.Setenv("CLINKCTL_STATE", t.TempDir())
	t.Chdir(t.TempDir())
	if err := os.WriteFile("in.csv", []byte("id\n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestMistypedURLIsNeitherCreatedNorQuoted(t *testing.T) {
	inEmptyDir(t)
	const export = "run --from in.csv --key 1 "
	commands := []string{
		export + "--to URL",
		export + "--to URL --json",
		export + "--to URL --table t",
		export + "--to out --set sinks.1.to=URL",
		export + "--to out --set sinks.0.manifest_to=URL",
		export + "--to out --on-bad-row reject --rejects-to URL",
		export + "--to out --state URL",
		export + "--to out --events URL",
		export + "--to out --metrics-file URL",
		export + "--to redis://127.0.0.1:1 --table t --staging URL",
		"run --from URL --to out", "guess URL", "guess in.csv --to URL",
		"run URL", "plan URL", "doctor URL", "init URL", "resume URL", "status URL", "forget URL --key 1", "abandon URL", "journal show URL",
		"verify URL", "gc URL", "resume --from-sink URL", "resume --state URL", "status --state URL",
	}
	for _, url := range []string{
		"SASL_SSL://etl:" + password + "@127.0.0.1:1/orders",
		"SASL_SSL://etl:" + password + "@127.0.0.1:1/orders.csv",
		"jdbc:postgresql://127.0.0.1:1/db?password=" + password,
		"host=127.0.0.1 password=" + password,
		" postgres://etl:" + password + "@127.0.0.1:1/db",
		"etl:" + password + "@tcp(127.0.0.1:1)/db",
		"redis:/:" + password + "@127.0.0.1:1",
		"s3://ID:a" + password + "/def@bucket/",
		"hdfs://u:a" + password + "/def@127.0.0.1:1/x",
		"webhdfs://127.0.0.1:1/x?delegation=" + password,
	} {
		for _, command := range commands {
			args := strings.Fields(command)
			for i := range args {
				args[i] = strings.Replace(args[i], "URL", url, 1)
			}
			code, stdout, stderr := call(args...)
			if code != 64 || strings.Contains(stdout+stderr, password) {
				t.Errorf("%q: exit %d: %s%s", args, code, stdout, stderr)
			}
			if files, err := os.ReadDir("."); err != nil || len(files) != 1 {
				t.Fatalf("%q created files: %v, %v", args, files, err)
			}
		}
	}
}

func TestLeadingDotSlashNamesAnyDirectory(t *testing.T) {
	inEmptyDir(t)
	if code, _, stderr := call("run", "--from", "in.csv", "--to", "./a:b@c", "--state", "./d:e@f"); code != 0 {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	if code, stdout, stderr := call("preview", "--from", "a:b@c/*.csv", "--to", "out"); code != 0 || !strings.Contains(stdout, "1") {
		t.Errorf("exit %d: %s%s", code, stdout, stderr)
	}
}
