package cursorcheck_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

// A finding prints the cause and then the description.
func TestRegressionIsNamedOnce(t *testing.T) {
	loss := cursorcheck.Loss{Kind: cursorcheck.Regressed, Highest: "20", Through: "121"}
	text := loss.Cause() + ". " + loss.String()
	if strings.Count(text, " back") != 1 || !strings.Contains(text, "20, below the position 121") {
		t.Errorf("got %q, want one mention that the cursor has gone back, and both values", text)
	}
}
