package ui

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message"
)

func TestRepeatsAreSummedUp(t *testing.T) {
	var out strings.Builder
	var repeats Repeats
	log := slog.New(repeats.Handler(slog.NewTextHandler(&out, nil)))

	for i := range 300 {
		table := fmt.Sprint("t", i)
		log.With("table", table).Warn("copying " + table)
		message.Warnf("altered_destination", "ALTER TABLE %s DROP x", table).AboutTables(table).Log(log)
		log.Info(fmt.Sprint("column c", i), "table", table)
		log.Warn(fmt.Sprint("one table ", i), "table", "only")
		log.Error("broken", "table", table)
	}
	repeats.Flush()
	repeats.Flush()

	for text, want := range map[string]int{"copying": 4, "DROP": 4, "297 tables": 2, "column": 14, "one table": 300, "broken": 300} {
		if got := strings.Count(out.String(), text); got != want {
			t.Errorf("%q is logged %d times, want %d", text, got, want)
		}
	}
}
