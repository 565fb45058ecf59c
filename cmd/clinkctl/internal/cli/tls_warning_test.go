package cli

import (
	"strings"
	"testing"
)

func TestWeakTLSSettingsWarn(t *testing.T) {
	inEmptyDir(t)
	const source, sink = "--to out --from-table t --from ", "--from in.csv --table t --to "
	for args, want := range map[string]string{ // "" means no warning
		source + "postgres://127.0.0.1:1/db?sslmode=":                        "sslmode is empty",
		sink + "postgres://127.0.0.1:1/db?sslmode=require&sslrootcert=":      "sslrootcert is empty",
		source + "mysql://127.0.0.1:1/db?ssl-mode=":                          "ssl-mode is empty",
		sink + "mysql://127.0.0.1:1/db?ssl-ca=":                              "ssl-ca is empty",
		sink + "redis://127.0.0.1:1?ssl-mode=":                               "ssl-mode is empty",
		sink + "redis://127.0.0.1:1?ssl-mode=VERIFY_CA":                      "accepts any public certificate",
		sink + "cassandra://127.0.0.1:1/db?ssl-mode=VERIFY_CA --mode upsert": "accepts any public certificate",
		"--from in.csv --to out --temporal-tls-ca=":                          "--temporal-tls-ca is empty",
		"--from in.csv --to out":                                             "",
		source + "postgres://127.0.0.1:1/db?sslmode=verify-full":             "",
	} {
		// The state is local, so --temporal ends the command before it connects anywhere.
		_, _, stderr := call(strings.Fields("plan --temporal 127.0.0.1:1 " + args)...)
		if !strings.Contains(stderr, want) || strings.Contains(stderr, "level=WARN") != (want != "") {
			t.Errorf("%s: want the warning %q: %s", args, want, stderr)
		}
	}
}
