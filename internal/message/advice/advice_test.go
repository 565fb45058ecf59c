package advice

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/cause"
)

func bracket(s Setting) string { return "<" + s.String() + ">" }

type carryingError struct {
	value  string
	advice Text
}

func (e *carryingError) Text() Text    { return Textf("%s; %s", e.value, e.advice) }
func (e *carryingError) Error() string { return e.Text().String() }

func TestRenderChangesOnlySettings(t *testing.T) {
	inner := Errorf("no column %s; set %s: %w", "min_rows", Key("min_rows"), io.EOF)
	const styled = "no column min_rows; set <min_rows>: EOF"
	carrying := &carryingError{value: "set min_rows"}
	carrying.advice = Textf("set %s", Key("min_rows"))
	for want, err := range map[string]error{
		styled:                         inner,
		"min_rows: " + styled:          fmt.Errorf("min_rows: %w", inner),
		"quoted: " + styled:            cause.Tag(Errorf("quoted: %v", inner), io.EOF),
		styled + "\n" + styled:         errors.Join(inner, inner),
		"hidden":                       cause.Tag(errors.New("hidden"), inner),
		"set min_rows; set <min_rows>": carrying,
		"min_rows":                     errors.New("min_rows"),
	} {
		if got := Render(err, bracket); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if !errors.Is(inner, io.EOF) || inner.Error() != "no column min_rows; set min_rows: EOF" {
		t.Errorf("%q is not a plain error that wraps its cause", inner)
	}
}

func TestTextOutlivesItsBuffer(t *testing.T) {
	buffer := []byte("NA")
	text := Textf("%q needs %s", buffer, Key("null"))
	copy(buffer, "xx")
	if got := text.In(bracket); got != `"NA" needs <null>` {
		t.Error(got)
	}
}
