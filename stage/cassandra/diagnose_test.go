//go:build integration

package cassandra

import (
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
)

func openStore(t *testing.T, table string) *store {
	address := os.Getenv("CLINKCTL_TEST_CASSANDRA")
	if address == "" {
		t.Fatal("CLINKCTL_TEST_CASSANDRA is unset; run scripts/test cassandra")
	}
	url := "cassandra://clink:test-secret@" + address + "/shop?direct=true"
	s, err := connect(t.Context(), stage.Place{URL: url, To: url + "&table=" + table})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestPermissionCheckToleratesConcurrentCreate(t *testing.T) {
	s := openStore(t, "raced")
	if err := s.exec(t.Context(), "CREATE TABLE IF NOT EXISTS "+s.name+" (id int PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	if err := s.checkPermissions(t.Context(), s.name, nil); err != nil { // nil: it was absent at the lookup
		t.Error(err)
	}
}

// The catalog lists a table's columns before the table can be queried.
func TestDiagnoseToleratesConcurrentFirstRun(t *testing.T) {
	s := openStore(t, "first")
	for range 12 {
		if err := s.exec(t.Context(), "DROP TABLE IF EXISTS "+s.metadata); err != nil {
			t.Fatal(err)
		}
		created := make(chan error, 1)
		go func() { created <- s.setUp(t.Context(), true) }()
		for len(created) == 0 {
			if err := s.checkMetadata(t.Context()); err != nil {
				t.Error(err)
			}
		}
		if err := <-created; err != nil {
			t.Fatal(err)
		}
	}
}
