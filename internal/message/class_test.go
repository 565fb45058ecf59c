package message

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestManualListsClasses(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/messages.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, class := range Classes() {
		var codes []string
		for _, code := range class.Codes {
			codes = append(codes, "`"+string(code)+"`")
		}

		row := fmt.Sprintf("| %s | %s | %s |\n", class.Name, class.Meaning, strings.Join(codes, ", "))
		if !strings.Contains(string(page), row) {
			t.Errorf("the manual lacks this row:\n%s", row)
		}
	}
}
