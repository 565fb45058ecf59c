package inference_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/inference"
)

// The job recognizes this advice by the public constant, whichever format has given it.
func TestKeepSpellingIsThePublicAdvice(t *testing.T) {
	if got := inference.KeepSpelling.String(); got != format.AdviceKept {
		t.Errorf("got %q, want %q", got, format.AdviceKept)
	}
}
