package dbconn

import (
	"slices"
	"strings"
	"testing"
)

func TestRouteIsNoPartOfTheIdentity(t *testing.T) {
	const route = "ssh_host=jump:22&ssh_user=ops&ssh_key_file=/k&ssh_key_passphrase=env:P&password_command=env:C"
	for url, want := range map[string]string{
		"postgres://etl@db/shop?":                "postgres://etl@db/shop",
		"postgres://etl@db/shop?sslmode=prefer&": "postgres://etl@db/shop?sslmode=prefer",
		"postgres://etl@127.0.0.1:5432/shop?":    "postgres://etl@127.0.0.1:5432/shop?ssh_host=jump",
		"postgres://etl@LocalHost/shop?":         "postgres://etl@LocalHost/shop?ssh_host=jump",
		"postgres://etl@[::1]/shop?":             "postgres://etl@[::1]/shop?ssh_host=jump",
		"postgres:///shop?host=/run/pg&":         "postgres:///shop?host=/run/pg&ssh_host=jump",
	} {
		if got, err := RedactPostgres(url + route); got != want || err != nil {
			t.Errorf("%s: got %s, %v", url, got, err)
		}
	}
	s, err := MySQLServer("mysql://etl@db/shop?" + route)
	if want := []string{"ssh://ops@jump:22", "file:/k", "env:P", "mysql://db"}; err != nil || s.Address != "db/shop" || !slices.Equal(s.Resources, want) {
		t.Errorf("got %+v, %v", s, err)
	}
}

func TestInvalidRoutesAreNotQuoted(t *testing.T) {
	for params, want := range map[string]string{
		"ssh_user=ops":                            "requires ssh_host",
		"ssh_host=":                               "is empty",
		"ssh_host=ops%40hunter2":                  "give the user as ssh_user",
		"ssh_host=j&ssh_key_passphrase=hunter2":   "must be env:NAME or file:/path",
		"ssh_host=j&ssh_key_file=~/hunter2":       "use the full path",
		"ssh_host=j&ssh_host_key=hunter2":         "must be a fingerprint",
		"password_command=echo%20hunter2":         "must be env:NAME",
		"password_command=env:A;hunter2":          "must be env:NAME",
		"password_command=env:A&password=hunter2": "remove one of them",
	} {
		_, err := RedactPostgres("postgres://etl@db/shop?" + params)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || !Permanent(err) {
			t.Errorf("%s: got %v", params, err)
		}
	}
}
