//go:build integration

package postgres

import (
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

func TestCopiesKeepOnlyTheTimeLimitOfTheURL(t *testing.T) {
	for parameters, want := range map[string]string{
		"":                                   "0",
		"?statement_timeout=1h":              "1h",
		"?options=-c%20statement_timeout=1h": "1h",
	} {
		c := newCatalog("postgres://clink:test-secret@"+os.Getenv("CLINKCTL_TEST_POSTGRES")+"/postgres"+parameters, 1)
		if err := c.connect(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer disconnect(c.leader)

		got, err := dbconn.QueryLast(t.Context(), c.leader, "SET statement_timeout = '1h'; BEGIN"+c.liftTimeLimits()+"; SHOW statement_timeout")
		if err != nil || got.Value() != want {
			t.Errorf("with %q: got %v, %v, want %s", parameters, got, err, want)
		}
	}
}
