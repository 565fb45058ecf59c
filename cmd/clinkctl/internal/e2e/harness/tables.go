package harness

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

// Changes parses column changes such as "id:int64" and "name:string:20", which has a length.
func Changes(t *testing.T, texts ...string) (changes []stage.ColumnChange) {
	t.Helper()
	for _, text := range texts {
		parts := append(strings.Split(text, ":"), "0")
		typ, err := columnar.ParseType(parts[1])
		if err != nil {
			t.Fatal(err)
		}
		length, _ := strconv.Atoi(parts[2])
		changes = append(changes, stage.ColumnChange{Name: parts[0], Type: typ, Length: length})
	}
	return changes
}

// AssertColumns compares a table with a description such as "id int64 required key; name string(20) default".
func AssertColumns(t *testing.T, backend stage.Backend, at stage.Place, want string) {
	t.Helper()
	columns, err := backend.Tables.Describe(t.Context(), at)
	var all []string
	for _, c := range columns {
		text := c.Name + " " + c.Type.String()
		if c.Length > 0 {
			text += fmt.Sprintf("(%d)", c.Length)
		}
		for i, set := range []bool{!c.Nullable, c.Default, c.Key} {
			if set {
				text += []string{" required", " default", " key"}[i]
			}
		}
		all = append(all, text)
	}
	if got := strings.Join(all, "; "); err != nil || got != want {
		t.Fatalf("columns: %v\n got %s\nwant %s", err, got, want)
	}
}
