//go:build integration

package mysql

import "testing"

// The limits are global, so setting one would disturb the other tests of the server.
func TestNoTxLimitByDefault(t *testing.T) {
	name, bytes, err := newMirror(t, "varchar(10)").sink.TxLimit(t.Context())
	if bytes != 0 || err != nil {
		t.Errorf("got %s = %d, %v", name, bytes, err)
	}
}
