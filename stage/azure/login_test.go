//go:build !slim

package azure

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
)

// resolve only selects credentials; it creates no client and sends nothing.
func TestResolve(t *testing.T) {
	type env = map[string]string
	t.Setenv("SECRET", "explicit\n")
	const connection, one, two = "AccountName=one;AccountKey=k", "https://one.blob.core.windows.net", "https://two.blob.core.windows.net"
	const china, inChina = "https://one.blob.core.chinacloudapi.cn", connection + ";EndpointSuffix=core.chinacloudapi.cn"
	t.Setenv("CHINA", inChina)
	all := env{"CONNECTION_STRING": connection, "ACCOUNT": "one", "KEY": "k"}
	for name, c := range map[string]struct {
		given, want login
		env         env
		anonymous   bool
		problem     string
	}{
		"connection string": {env: all, want: login{connection: connection}},
		"same account":      {env: all, given: login{account: "one"}, want: login{account: "one", connection: connection}},
		"other account":     {env: all, given: login{account: "two"}, want: login{account: "two", endpoint: two}},
		"same endpoint":     {env: all, given: login{endpoint: one}, want: login{endpoint: one, connection: connection}},
		"other endpoint":    {env: all, given: login{endpoint: two}, want: login{account: "one", endpoint: two, key: "k"}},
		"sovereign":         {given: login{account: "one", endpoint: china, connection: "env:CHINA"}, want: login{account: "one", endpoint: china, connection: inChina}},
		"contradiction":     {given: login{account: "two", connection: "env:CHINA"}, problem: "another account"},
		"option wins":       {env: all, given: login{sas: "env:SECRET"}, want: login{account: "one", endpoint: one, sas: "explicit"}},
		"anonymous":         {env: all, anonymous: true, want: login{account: "one", endpoint: one}},
		"key":               {env: env{"ACCOUNT": "one", "KEY": "k"}, want: login{account: "one", endpoint: one, key: "k"}},
		"nothing":           {problem: "no storage account"},
		"bad account":       {env: env{"ACCOUNT": "a/b"}, problem: "lowercase letters"},
		"plain HTTP":        {given: login{endpoint: "http://localhost"}, problem: "only over HTTPS"},
		"missing file":      {given: login{key: "file:" + t.TempDir() + "/none"}, problem: "azure option account_key"},
	} {
		got, err := c.given.resolve(c.anonymous, func(name string) string { return c.env[strings.TrimPrefix(name, "AZURE_STORAGE_")] })
		if c.problem == "" && (err != nil || got != c.want) {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, err, c.want)
		}
		if c.problem != "" && (err == nil || !strings.Contains(err.Error(), c.problem) || errors.Is(err, fs.ErrNotExist)) {
			t.Errorf("%s: got %v, want %q", name, err, c.problem)
		}
	}
}
