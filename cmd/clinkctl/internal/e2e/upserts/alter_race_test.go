//go:build integration

package upserts

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// alterBetweenReads has another run alter t after the next reader through the proxy has its columns,
// and before it has its definition.
func (d *database) alterBetweenReads(change string) {
	backend, at := d.place(d.url(d.address), d.names[0], map[string]any{})
	changes := harness.Changes(d.T, change)
	alter := sync.OnceFunc(func() {
		if _, err := backend.Tables.Alter(d.T.Context(), at, changes, false); err != nil {
			d.T.Error(err)
		}
	})

	d.proxy.Intercept(func(request []byte) tcpproxy.Action {
		if bytes.Contains(request, []byte("SHOW CREATE TABLE")) {
			alter()
		}
		return tcpproxy.Forward
	})
}

func TestMySQLAlterBetweenReads(t *testing.T) {
	t.Parallel()
	const create = "CREATE TABLE t (n decimal(3,1) NOT NULL)"

	for _, dryRun := range []bool{false, true} {
		t.Run(fmt.Sprint("Alter, dry run ", dryRun), func(t *testing.T) {
			d := newDatabase(t, mysql, create)
			d.to = d.url(d.proxy.Addr)
			d.alterBetweenReads("n:decimal(8,1)")
			d.alter(nil, dryRun, "n:decimal(6,5)", "decimal(12,5) NOT NULL")
		})
	}

	t.Run("Redefine", func(t *testing.T) {
		d := newDatabase(t, mysql, create)
		backend, at := d.place(d.url(d.proxy.Addr), d.names[0], map[string]any{})
		relax := features.Redefinition{At: at, Edits: features.Edits{Relax: []string{"n"}}}

		d.alterBetweenReads("n:decimal(8,1)")
		_, err := backend.Tables.(features.Redefiner).Redefine(t.Context(), []features.Redefinition{relax}, false)
		assertEqual(t, nil, err)
		d.assertColumns("n decimal(8,1)")
	})
}
