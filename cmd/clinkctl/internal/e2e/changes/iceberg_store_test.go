//go:build integration && !slim

package changes_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// icebergStore is a tableStore in which pyiceberg is the other user.
type icebergStore struct{ *harness.Workspace }

func openIceberg(w *harness.Workspace) tableStore {
	if os.Getenv("CLINKCTL_TEST_PYTHON") == "" {
		w.T.Skip("needs pyiceberg; see scripts/test.d/stages/iceberg.sh")
	}
	return icebergStore{w}
}

func (s icebergStore) python(table, code string) string {
	s.T.Helper()
	out, err := harness.PyIceberg(map[string]string{"uri": "sqlite:///" + s.Path("lake/catalog.db"), "warehouse": "file://" + s.Path("lake")}, "m."+table, code)
	must(s.T, err)
	return out
}

func (s icebergStore) sink(table string) string {
	return fmt.Sprintf("to: %q, table: %q", "iceberg+sqlite://"+s.Path("lake/catalog.db"), "m."+table)
}

func (s icebergStore) rows(table string) []string {
	out := s.python(table, `for r in t.scan().to_arrow().to_pylist(): print(r["id"], r["v"], r["w"])`)
	return slices.Sorted(strings.FieldsFuncSeq(out, func(r rune) bool { return r == '\n' }))
}

func (s icebergStore) drop(table string) { s.python(table, "catalog.drop_table(name)") }

func (s icebergStore) rename(table, to string) {
	s.python(table, `catalog.rename_table(name, "m.`+to+`")`)
}

func (s icebergStore) empty(table string) { s.python(table, "t.delete()") }

func (s icebergStore) createLike(table, other string) {
	s.python(other, `catalog.create_table_if_not_exists("m.`+table+`", t.schema(), location=t.location() + "-new")`)
}

func TestIcebergLostTable(t *testing.T) { lostTableLaw(t, openIceberg, false) }
