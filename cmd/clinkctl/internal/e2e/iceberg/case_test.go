//go:build integration && !slim

package iceberg

import (
	"strings"
	"testing"
)

func TestNamesThatDifferInCase(t *testing.T) {
	eachCatalog(t, func(t *testing.T, kind string) {
		f := newFixture(t, kind)
		f.WriteFile("orders.csv", "id,name\n1,a\n")
		f.run(0)

		f.WriteFile("orders.csv", "ID,NAME\n2,b\n")
		f.run(0, "--key", "2")
		f.WriteFile("orders.csv", "Id,Name\n3,c\n")
		f.run(0, "--key", "3", "--on-schema-change", "add")
		f.expect(`t.schema().column_names, `+ids, "['id', 'name'] [1, 2, 3]")

		if kind != "bucket" { // which allows only lower case
			f.run(64, "--table", strings.Replace(f.name, ".t", ".T", 1)).Says("differs only in case", "--table "+f.name)
		}
	})
}
