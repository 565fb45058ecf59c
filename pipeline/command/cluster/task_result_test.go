package cluster

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// The coordinator turns the declarations in a worker's error into flags.
func TestResultKeepsDeclarations(t *testing.T) {
	want := []string{"date format=%d/%m/%Y", "date format=%m/%d/%Y"}
	bad := &format.DataError{Reason: advice.Plain("is not a date")}
	bad.Advice = advice.Textf("fix it, or %s", advice.Plain("declare its format").Declaring(want...))

	var sent, received taskResult
	sent.setError(bad)
	text, err := json.Marshal(sent)
	if err = errors.Join(err, decodeStrict(text, &received)); err != nil {
		t.Fatal(err)
	}

	restored, ok := errors.AsType[*format.DataError](received.err())
	if !ok || restored.Advice.String() != bad.Advice.String() {
		t.Fatalf("the coordinator gets %v, want %v", received.err(), bad)
	}
	if got := restored.Advice.Declarations(); !slices.Equal(got, want) {
		t.Errorf("the declarations are %q, want %q", got, want)
	}
}
