//go:build integration

package cassandra

import (
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
)

func TestPermissionCheckToleratesConcurrentCreate(t *testing.T) {
	address := os.Getenv("CLINKCTL_TEST_CASSANDRA")
	if address == "" {
		t.Fatal("CLINKCTL_TEST_CASSANDRA is unset; run scripts/test cassandra")
	}
	url := "cassandra://clink:test-secret@" + address + "/shop?direct=true"
	s, err := connect(t.Context(), stage.Place{URL: url, To: url + "&table=raced"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.exec(t.Context(), "CREATE TABLE IF NOT EXISTS "+s.name+" (id int PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	if err := s.checkPermissions(t.Context(), s.name, nil); err != nil { // nil: it was absent at the lookup
		t.Error(err)
	}
}
