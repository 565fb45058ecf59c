//go:build integration

package mysql

import (
	"crypto/rand"
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// The limits are global, so setting one would disturb the other tests of the server.
func TestNoTxLimitByDefault(t *testing.T) {
	at, err := expand("mysql://clink:test-secret@"+os.Getenv("CLINKCTL_TEST_MYSQL")+"/information_schema", map[string]any{"table": "absent"}, 0)
	if err != nil {
		t.Fatal(err)
	}

	name, bytes, err := Backend(rand.Reader).Tables.(features.TxLimiter).TxLimit(t.Context(), at)
	if bytes != 0 || err != nil {
		t.Errorf("got %s = %d, %v", name, bytes, err)
	}
}
